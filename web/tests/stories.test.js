// Browser tests of stories: who gets them, who has seen them, answers, and their end.

import assert from "node:assert/strict";
import { until } from "../client/tests/cluster.js";
import {
  approval,
  assertAbsent,
  browserTest,
  enterPassword,
  isStored,
  keeps,
  makeContacts,
  messages,
  say,
  UNREACHABLE,
} from "./support/browser.js";
import { becomes, eventually } from "./support/eventually.js";

/** @import { Page } from "playwright-core" */

/** Writes a story, and waits until it is sent. @param {Page} page @param {string} text @param {string} [only] The only contact who gets it. */
async function tell(page, text, only) {
  await page.getByRole("button", { name: "New chat" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "New story" }).click();
  const editor = page.getByRole("dialog", { name: "New story" });
  if (only) {
    await editor.getByRole("button", { name: /contact/ }).click();
    await page.getByRole("radio", { name: "Only some contacts" }).check();
    await page.getByRole("checkbox", { name: only }).check();
    await page.getByRole("button", { name: "Close" }).last().click();
    await editor.getByRole("button", { name: "1 contact", exact: true }).waitFor();
  }
  await editor.getByRole("textbox", { name: "Story text" }).fill(text);
  await editor.getByRole("button", { name: "Send story" }).click();
  await editor.waitFor({ state: "detached" });
}

/** Button of a person in the line of stories. @param {Page} page @param {string | RegExp} name */
const storyOf = (page, name) => page.getByRole("list", { name: "Stories" }).getByRole("button", { name });

/** Sends a message with the library of a page. @param {Page} page @param {string} user @param {string | object} draft */
const send = (page, user, draft) =>
  page
    .locator("talk-list")
    .evaluate(async ({ chat }, [conv, given]) => void (await chat.talk(conv).send(given)), [`u:${user}`, draft]);

/**
 * Three people of whom Ann has written to both others. Cem uses the library.
 *
 * @param {import("./support/browser.js").Visit} visit
 */
async function friends(visit) {
  const [ann, bob, cem] = await Promise.all([
    visit.join("Ann"),
    visit.join("Bob", { options: { serviceWorkers: "block" } }),
    visit.encryptedClient("Cem"),
  ]);
  await makeContacts(ann, bob);
  for (const name of ["bob", "cem"]) await send(ann, visit.user(name), "Hello");
  await bob.getByRole("link", { name: /Ann/ }).waitFor();
  return { ann, bob, cem };
}

/** Ann, who uses the library, and Bob, who has answered her and has their conversation open. @param {import("./support/browser.js").Visit} visit */
async function acquaintances(visit) {
  const [ann, bob] = await Promise.all([visit.encryptedClient("Ann"), visit.join("Bob")]);
  const toBob = ann.talk(`u:${visit.user("bob")}`);
  await toBob.send("Hello");
  await bob.getByRole("link", { name: /Ann.*Hello/ }).click();
  await say(bob, "Hi");
  await until(toBob.messages, (all) => all.at(-1)?.body === "Hi");
  return { ann, bob, toBob };
}

browserTest("a story reaches the chosen contact, who answers it, and its author deletes it", async (visit) => {
  const { ann, bob, cem } = await friends(visit);
  const storiesOfCem = [];
  cem.on("other", ({ d }) => d?.kind === ".story" && storiesOfCem.push(d.body));
  await tell(ann, "At the lake", "Bob");
  await storyOf(bob, "Ann, new story").click();
  const viewer = bob.getByRole("dialog", { name: /^Ann/ });
  await viewer.getByText("At the lake").waitFor();
  await viewer.getByRole("textbox", { name: "Reply" }).fill("Is it warm?");
  await bob.keyboard.press("Enter");
  await bob.keyboard.press("Escape");
  await storyOf(bob, "Ann, seen story").waitFor();

  await ann.getByRole("link", { name: /Is it warm/ }).click();
  await messages(ann)
    .filter({ hasText: "Is it warm?" })
    .getByRole("button", { name: /Your story.*At the lake/ })
    .waitFor();
  await storyOf(ann, "Your story").click();
  const own = ann.getByRole("dialog", { name: /^Your story/ });
  await own.getByRole("button", { name: "Seen by 1 of 1" }).click();
  await own.getByText(/^Seen today/).waitFor();

  await own.getByRole("button", { name: "Close" }).click();
  await storyOf(ann, "Your story").click();
  await own.getByRole("button", { name: "Actions" }).click();
  await ann.getByRole("menuitem", { name: "Delete for everyone" }).click();
  await ann.getByRole("dialog", { name: "Delete this story?" }).getByRole("button", { name: "Delete" }).click();
  await storyOf(bob, /Ann/).waitFor({ state: "detached" });
  await storyOf(ann, "Your story").waitFor({ state: "detached" });
  await eventually(async () => !(await isStored(bob, "At the lake")));
  // A story leaves no trace in the conversation.
  await bob.getByRole("link", { name: /Ann/ }).click();
  await messages(bob)
    .filter({ hasText: "Is it warm?" })
    .getByRole("button", { name: /Story.*No longer available/ })
    .waitFor();
  await messages(bob).getByText("Hello").waitFor();
  await assertAbsent(messages(bob).nth(2));

  // Cem gets this marker after the story, if the story was sent to him.
  await send(ann, cem.user, { kind: ".story", body: "Marker", ttl: 3_600 });
  await becomes(() => storiesOfCem, ["Marker"]);
});

browserTest(
  "a photo in a story can be seen for a day, and then leaves the device",
  async (visit) => {
    const { ann, bob } = await friends(visit);
    // From here on, the test moves the clock of this page. It is two days ahead of the cluster's.
    await bob.clock.install({ time: Date.now() + 48 * 3_600_000 });
    await bob.reload();
    await bob.getByRole("heading", { name: "Chats" }).waitFor();
    // The stored page needs no connection.
    await ann.reload();
    await ann.getByRole("button", { name: "New chat" }).click();
    await ann.getByRole("button", { name: "New story" }).click();
    const editor = ann.getByRole("dialog", { name: "New story" });
    const chooser = ann.waitForEvent("filechooser");
    await editor.getByRole("button", { name: "Photo or video" }).click();
    const png = await ann.evaluate(() => {
      const canvas = document.createElement("canvas");
      [canvas.width, canvas.height] = [600, 900];
      const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
      context.fillStyle = "#167672";
      context.fillRect(0, 0, 600, 900);
      return canvas.toDataURL().split(",")[1] ?? "";
    });
    await (await chooser).setFiles({ name: "lake.png", mimeType: "image/png", buffer: Buffer.from(png, "base64") });
    await editor.getByRole("textbox", { name: "Caption" }).fill("Swimming season");
    await ann.context().setOffline(true);
    await editor.getByRole("button", { name: "Send story" }).click();
    await storyOf(ann, "Your story").click();
    const own = ann.getByRole("dialog", { name: /^Your story/ });
    await own.getByRole("img", { name: "Swimming season" }).waitFor();
    await own.getByRole("button", { name: "Seen by 0 of 2" }).click();
    await own.getByText("Waiting to be sent").first().waitFor();
    await ann.context().setOffline(false);
    await own.getByText("Not seen yet").first().waitFor();

    await storyOf(bob, "Ann, new story").click();
    const viewer = bob.getByRole("dialog", { name: /^Ann/ });
    await viewer.getByRole("img", { name: "Swimming season" }).waitFor();
    await viewer.getByRole("button", { name: "Pause" }).click();
    await eventually(() => isStored(bob, "Swimming season"));
    // A new connection would take the jumps for a wrong clock.
    await bob.evaluate(() => /** @type {any} */ (document.querySelector("talk-list")).chat.lead(false));
    await bob.clock.fastForward("23:50:00");
    await viewer.getByRole("img", { name: "Swimming season" }).waitFor();
    await bob.clock.fastForward("11:00");
    await viewer.waitFor({ state: "detached" });
    await bob.getByRole("list", { name: "Stories" }).waitFor({ state: "hidden" });
    await eventually(async () => !(await isStored(bob, "Swimming season")));
    for (const table of ["opened", "copies"]) await keeps(bob, table, 0);
  },
  { allowed: UNREACHABLE, hasServiceWorker: true },
);

browserTest("a second device gets the running stories and the lines of groups", async (visit) => {
  const { ann, bob, toBob } = await acquaintances(visit);
  await toBob.send({ kind: ".story", body: "At the lake", ttl: 86_400 });
  await tell(bob, "At home");
  await storyOf(bob, "Ann, new story").click();
  await bob.getByRole("dialog").getByText("At the lake").waitFor();
  await bob.keyboard.press("Escape");
  const group = await ann.createGroup("Singers", [visit.user("bob")]);
  await group.send("Welcome");
  await group.update({ title: "Choir" });
  await bob.getByRole("link", { name: /Choir/ }).click();
  await messages(bob).getByText("Choir").waitFor();

  const phone = await (await visit.profile()).newPage();
  await phone.goto(visit.url);
  await enterPassword(phone, visit.user("bob"));
  const digits = await becomes(
    () => approval(phone).getByRole("group", { name: "Digits of this device" }).innerText(),
    /\d/,
  );
  await approval(phone).getByRole("button", { name: "Later" }).click();
  await phone.getByRole("link", { name: /Choir/ }).click();
  await bob.getByRole("button", { name: "Approve it" }).click();
  // An Arabic keyboard writes the digits.
  await bob.getByRole("textbox", { name: /^Digits of/ }).fill(digits.replace(/\d/g, (digit) => "٠١٢٣٤٥٦٧٨٩"[+digit]));
  await bob.getByRole("button", { name: "Approve", exact: true }).click();
  const hasAll = async () => {
    await storyOf(phone, "Ann, seen story").waitFor();
    for (const [index, hasText] of ["created the group", "Welcome", "named the group"].entries())
      await messages(phone).nth(index).filter({ hasText }).waitFor();
    await assertAbsent(messages(phone).nth(3));
  };
  await hasAll();
  await keeps(phone, "stories", 2);
  await phone.reload();
  await hasAll();
  await storyOf(phone, "Your story").click();
  await phone.getByRole("dialog").getByText("At home").waitFor();

  // Without read receipts, only the user's own devices learn that a story is seen.
  await phone.keyboard.press("Escape");
  await phone.locator("talk-list").evaluate(async ({ chat }) => void (await chat.settings({ readReceipts: false })));
  const receipts = [];
  ann.on("other", ({ d }) => d?.kind === ".seen" && receipts.push(d.body));
  const { mid } = await toBob.send({ kind: ".story", body: "On the hill", ttl: 86_400 });
  await storyOf(bob, "Ann, new story").waitFor();
  await storyOf(phone, "Ann, new story").click();
  await storyOf(bob, "Ann, seen story").waitFor();
  await send(phone, ann.user, "Marker");
  await until(toBob.messages, (all) => all.at(-1)?.body === "Marker");
  assert.ok(!receipts.includes(mid));
});
