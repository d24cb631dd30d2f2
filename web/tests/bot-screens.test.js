// Tests of the screens for bots. A client of the library plays the bot.

import assert from "node:assert/strict";
import { until } from "../client/tests/cluster.js";
import { checkAccessibility } from "./support/axe.js";
import { assertAbsent, boxOf, browserTest, messages } from "./support/browser.js";
import { enter, joinAsBot } from "./support/encrypted-clients.js";
import { becomes, eventually } from "./support/eventually.js";

const PHONE = { width: 390, height: 800 };
const TABLE =
  "Filesystem      Size  Used Avail Use% Mounted on\n/dev/nvme0n1p2  468G  445G   23G  96% /var/lib/*rookery*";
const ALERT = {
  body: `Disk *full*\n${TABLE}\nSee /status, not /var/log`,
  spans: [
    [0, 4, "bold"],
    [12, TABLE.length, "pre"],
  ],
  buttons: [
    [
      { text: "Silence", data: "mute" },
      { text: "Clean up", data: "clean" },
    ],
    [{ text: "Graph", url: "https://graphs.example/db1" }],
    ["Mo", "Tu", "We", "Th", "Fr", "Sa", "Su"].map((text) => ({ text, data: text })),
  ],
};

const button = (page, name) => page.getByRole("button", { name, exact: typeof name === "string" });

/** Lets a client upload its key packages as an older release does. */
function withoutFormat(chat) {
  const call = chat.call.bind(chat);
  chat.call = (name, { format, ...given }) => call(name, given);
}

/** Lets a bot answer each press with its data. Returns the presses, and the messages that were passed on. */
function answerPresses({ chat }) {
  const presses = [];
  chat.on("other", ({ ev, d }) => {
    if (ev !== "message" || ![".press", ".addressed"].includes(d.kind)) return;
    const press = JSON.parse(d.body);
    presses.push(press);
    if (!press.data) return;
    const answer = { press: d.mid, text: `Done: ${press.data}`, alert: press.data === "clean" };
    void chat.talk(d.conv).send({ kind: ".answer", body: JSON.stringify(answer) });
  });
  return presses;
}

const shownCommand = (page) =>
  becomes(
    () => page.locator("bots-sheet output").textContent(),
    /^rookery-bot join 'http\S+#bot\/[\w.-]+\/write\/[\w-]{43}'$/,
  );

async function addBot(ann, user) {
  await ann.locator("talk-view .identity").click();
  await button(ann, "Add a bot").click();
  await ann.getByLabel("User name").fill(user);
  await ann.getByLabel("Display name (optional)").fill("Alerts");
  await becomes(() => ann.getByRole("radio", { name: /^Only writes/ }).isChecked(), true);
  await checkAccessibility(ann, "form");
  await button(ann, "Create bot").click();
  const command = await shownCommand(ann);
  await checkAccessibility(ann, "command");
  await button(ann, "Back").click();
  await button(ann, /Alerts.*Not started yet/).waitFor();
  return command.split("'")[1];
}

browserTest("an admin adds a bot, reads its alert, presses its buttons, and deletes it", async (visit) => {
  const [bob, ann] = await Promise.all([
    enter(visit.url, visit.user("bob"), { prepare: withoutFormat }),
    visit.join("Ann", { options: { viewport: PHONE } }),
  ]);
  visit.clients.push(bob.chat);
  const createGroup = async ({ chat }, user) => (location.hash = (await chat.createGroup("Family", [user])).conv);
  const conv = await ann.locator("talk-list").evaluate(createGroup, bob.user);
  const link = await addBot(ann, visit.user("alerts"));

  // A browser does not use the link up.
  await ann.goto(link);
  await ann.getByRole("dialog", { name: "This link is for a bot" }).getByText(link).waitFor();
  await checkAccessibility(ann, "link");
  await ann.waitForURL(({ hash }) => !hash.startsWith("#bot"));
  await button(ann, "OK").click();
  const bot = await joinAsBot(visit.url, link);
  visit.clients.push(bot.chat);
  await bot.chat.call("PUT /v1/bot/commands", { commands: [{ command: "status", description: "Shows the disks" }] });
  const presses = answerPresses(bot);

  const alert = await bot.chat.talk(conv).send(ALERT);
  await bob.chat.talk(conv).send({ body: "I am no bot", buttons: [[{ text: "Forged", data: "x" }]] });
  await ann.getByRole("link", { name: /Family/ }).click();
  const row = messages(ann).filter({ hasText: "Disk *full*" });
  await row.locator(".sender .bot-mark").waitFor();
  await becomes(() => row.locator("pre").innerText(), TABLE);
  await becomes(
    () => boxOf(row.locator(".bubble")),
    ({ x, width }) => x + width <= PHONE.width,
  );
  await becomes(
    () => row.getByRole("link", { name: "Graph", exact: true }).getAttribute("href"),
    ALERT.buttons[1][0].url,
  );
  await messages(ann).getByText("I am no bot").waitFor();
  await assertAbsent(button(ann, "Forged"));
  const [first, last] = await Promise.all(["Mo", "Su"].map((day) => boxOf(button(ann, day))));
  assert.ok(first.y === last.y && last.x + last.width <= PHONE.width);
  await checkAccessibility(ann, "message");

  await button(ann, "Silence").click();
  await ann.locator(".toast").getByText("Done: mute").waitFor();
  assert.deepEqual(presses, [{ conv, mid: alert.mid, data: "mute" }]);
  await button(ann, "Clean up").click();
  await ann.getByRole("dialog", { name: "Alerts" }).getByText("Done: clean").waitFor();
  await button(ann, "OK").click();
  await bot.chat.talk(conv).edit(alert, ALERT.body, { spans: ALERT.spans });
  await button(ann, "Silence").waitFor({ state: "detached" });
  await assertAbsent(row.filter({ hasText: /edited/ }));

  const pictureOf = async (width) => {
    const bytes = await ann.screenshot({ clip: { x: 0, y: 0, width, height: 30 } });
    return new Blob([bytes], { type: "image/png" });
  };
  const widths = () =>
    ann.locator("media-picture.loaded img.full").evaluateAll((all) => all.map((it) => it.naturalWidth));
  const photo = await bot.chat.talk(conv).sendFile(await pictureOf(40));
  await becomes(widths, [40]);
  const other = await bot.chat.talk(`u:${bot.user}`).sendFile(await pictureOf(50));
  await bot.chat.talk(conv).edit(photo, other.body);
  await becomes(widths, [50]);

  await ann.locator("talk-view .identity").click();
  await button(ann, /Alerts.*Only writes.*Bot/).waitFor();
  await ann.locator(".outdated").getByText(bob.user).waitFor();
  await checkAccessibility(ann, "members");
  await ann.keyboard.press("Escape");

  await ann.getByRole("textbox", { name: "Message" }).fill("/st");
  const option = ann.getByRole("listbox", { name: "Commands" }).getByRole("option", { name: /^\/status/ });
  await option.waitFor();
  await checkAccessibility(ann, "commands");
  await option.click();
  const input = ann.getByRole("textbox", { name: "Message" });
  await becomes(() => input.inputValue(), `/status@${bot.user} `);
  await input.fill("");
  await assertAbsent(ann.getByText("also goes to"));
  await assertAbsent(button(ann, "/var"));
  await button(ann, "/status").click();
  await ann.getByText("This message also goes to Alerts.").waitFor();
  await button(ann, "Send").click();
  await eventually(() => presses.at(-1).body === `/status@${bot.user}`);

  await ann.evaluate((user) => (location.hash = `u:${user}`), bot.user);
  await ann.locator("talk-view .identity .bot-mark").waitFor();
  await assertAbsent(ann.locator("call-buttons"));
  await button(ann, "Start").click();
  await until(bot.chat.talk(`u:${visit.user("ann")}`).messages, (all) => all.at(-1)?.body === "/start");
  await button(ann, "Start").waitFor({ state: "hidden" });
  await ann.locator("talk-view .identity").click();
  await ann.locator("person-sheet [data-for=owner]").getByText("Ann", { exact: true }).waitFor();
  // The proof in the link has compared the keys.
  await button(ann, /^Encryption/).click();
  await ann.locator("person-sheet [data-for=verified]:checked").waitFor();
  await button(ann.locator("person-sheet"), "Back").click();
  await ann.keyboard.press("Escape");

  await button(ann, "Back to the list").click();
  await ann.locator("talk-row .bot-mark").waitFor();
  await ann.evaluate(() => document.dispatchEvent(new CustomEvent("open-sheet", { detail: { name: "settings" } })));
  await button(ann, /^Bots/).click();
  await button(ann, /Alerts.*Only writes/).click();
  await button(ann, "New link").click();
  assert.ok(!(await shownCommand(ann)).includes(link));
  await button(ann, "Back").click();
  await button(ann, /Alerts.*Only writes/).click();
  await button(ann, "Delete").click();
  await button(ann.getByRole("dialog", { name: /Delete the bot/ }), "Delete").click();
  await eventually(async () => (await button(ann, "Add a bot").count()) && !(await ann.getByText("Your bots").count()));
});
