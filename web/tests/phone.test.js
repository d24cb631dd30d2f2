// Browser tests of the habits of a phone: room in the list, reactions in it, and sharing with other apps.

import assert from "node:assert/strict";
import { until } from "../client/tests/cluster.js";
import { photo } from "./support/attachments.js";
import { AXE, checkAccessibility } from "./support/axe.js";
import { assertAbsent, browserTest, makeContacts, messages, ready } from "./support/browser.js";
import { filesWith } from "./support/disk-search.js";
import { becomes, eventually } from "./support/eventually.js";

const PHONE = { viewport: { width: 390, height: 844 }, hasTouch: true };

const press = (scope, name) => scope.getByRole("button", { name, exact: true }).click();

async function joinByPhone(visit, name, script) {
  const context = await visit.profile(PHONE);
  await context.addInitScript({ path: AXE });
  if (script) await context.addInitScript(script);
  const page = await context.newPage();
  await page.goto(visit.url);
  return visit.register(page, name);
}

/** Does what the browser does for another app: it posts a form to the share target of the manifest. */
async function share(page, visit, { files = [], ...texts }) {
  const { share_target: target } = await (await fetch(`${visit.url}/chat/manifest.webmanifest`)).json();
  await page.goto("about:blank");
  const fields = Object.keys(texts).map((name) => `<input name="${target.params[name]}" id="${name}">`);
  await page.setContent(`<form action="${visit.url}${target.action}" method="${target.method}" enctype="${target.enctype}">
    ${fields.join("")}<input type="file" multiple name="${target.params.files[0].name}"><button>Share</button></form>`);
  for (const [name, text] of Object.entries(texts)) await page.fill(`#${name}`, text);
  await page.locator("[type=file]").setInputFiles(files);
  await press(page, "Share");
  return page.getByRole("dialog").filter({ hasText: "Send to" });
}

browserTest("a new account has room for seven chats, one notice, and a button near the thumb", async (visit) => {
  const [ann, bob] = await Promise.all([joinByPhone(visit, "Ann"), visit.encryptedClient("Bob")]);
  await ann.locator("talk-list").evaluate(async ({ chat }) => {
    for (let number = 1; number <= 7; number++) await chat.createGroup(`Group ${number}`, []);
  });
  const notices = ann.locator(".offer section, .link-place > .shown").filter({ visible: true });
  const [rows, button] = [ann.locator("talk-row"), ann.getByRole("button", { name: "New chat" })];
  for (const [text, answer] of [
    ["Back up your chats", "Not now"],
    ["This browser may delete your chats", "Got it"],
  ]) {
    await notices.filter({ hasText: text }).waitFor();
    await checkAccessibility(ann, text);
    await becomes(
      () => Promise.all([notices, rows.nth(6), button].map((each) => each.boundingBox())),
      ([notice, ...above]) =>
        above.every((box) => box?.y + box?.height <= notice?.y) && notice.y + notice.height <= 844,
    );
    await press(ann, answer);
  }
  await press(ann.locator(".status-line"), "Dismiss");
  await becomes(
    () => button.boundingBox(),
    (box) => box?.x > 300 && box.y > 740,
  );

  await makeContacts(ann, bob);
  /** Calls a method of Ann's conversation with the message that has a text. */
  const act = (...given) =>
    ann.locator("talk-list").evaluate(
      async ({ chat }, [user, action, text, emoji]) => {
        const talk = chat.talk(`u:${user}`);
        if (action === "send") return void (await talk.send(text));
        await talk.earlier();
        await talk[action](
          talk.messages.value.find(({ body }) => body === text),
          emoji,
        );
      },
      [bob.user, ...given],
    );
  const row = ann.getByRole("link", { name: /^Bob/ });
  const toAnn = bob.talk(`u:${visit.user("ann")}`);
  await act("send", "Lunch?");
  await until(toAnn.messages, ([first]) => first?.body === "Lunch?");
  const react = (emoji) => toAnn.react(toAnn.messages.value[0], emoji);
  await toAnn.send("Yes");
  await react("👍");
  await row.getByText("Reacted 👍 to your message").waitFor();
  await ann.reload();
  await ready(ann);
  await row.getByText("Reacted 👍 to your message").waitFor();
  await react("");
  await row.getByText("Yes").waitFor();
  // The list does not tell of an own reaction.
  await act("react", "Yes", "🎉");
  await until(toAnn.messages, ([, yes]) => JSON.stringify(yes.reactions ?? []).includes("🎉"));
  await assertAbsent(row.getByText("🎉"));
  await react("❤️");
  await row.getByText("❤️").waitFor();
  await act("erase", "Lunch?");
  await row.getByText("Yes").waitFor();
});

/** Records what the page gives to other apps. */
function recordShares() {
  navigator.canShare = () => true;
  navigator.share = async ({ files: [{ name, type, size }] }) => void (window.given = { name, type, size });
}

/** Delays the profile of Bob. With a route, Playwright would not report the answers of the service worker. */
function holdName() {
  const { fetch } = window;
  const released = new Promise((resolve) => (window.releaseName = resolve));
  window.fetch = async (address, options) => {
    if (/\/bob-\w+\/profile/.test(address)) await released;
    return fetch(address, options);
  };
}

browserTest(
  "other apps share photos, texts and exported chats, and no node gets them unencrypted",
  async (visit) => {
    const [ann, bob] = await Promise.all([joinByPhone(visit, "Ann", recordShares), visit.encryptedClient("Bob")]);
    await makeContacts(ann, bob);
    await Promise.all([ann.evaluate(holdName), ann.addInitScript(holdName)]);
    const toAnn = bob.talk(`u:${visit.user("ann")}`);
    await toAnn.send("Hi");
    const answers = [];
    ann.on(
      "response",
      (response) => response.url().endsWith("/chat/share") && answers.push(response.fromServiceWorker()),
    );

    const files = [await photo(ann, "green")];
    let sheet = await share(ann, visit, { title: "green.jpg", text: "A wolpertinger", files });
    await sheet.getByRole("button", { name: /^bob-/ }).waitFor();
    await ann.evaluate(() => window.releaseName());
    await sheet.getByRole("button", { name: /^Bob/ }).waitFor();
    await checkAccessibility(ann, "share sheet");
    await sheet.getByRole("button", { name: /^Bob/ }).click();
    await press(ann.getByRole("dialog", { name: "Send files" }), "Send");
    await until(toAnn.messages, (all) => all.at(-1)?.body?.includes("A wolpertinger"));

    await messages(ann)
      .getByRole("button", { name: /^Open photo/ })
      .click();
    await press(ann.getByRole("dialog", { name: "Photos and videos" }), "Share");
    await eventually(() => ann.evaluate(() => window.given?.size > 0));
    await becomes(() => ann.evaluate(() => `${window.given.name} ${window.given.type}`), "green.webp image/webp");

    sheet = await share(ann, visit, {
      title: "Rooks",
      text: "See https://birds.example/",
      url: "https://birds.example/",
    });
    await sheet.getByRole("button", { name: /^Bob/ }).click();
    const input = ann.getByRole("textbox", { name: "Message" });
    await becomes(() => input.inputValue(), "Rooks\nSee https://birds.example/");

    const buffer = Buffer.from("24/12/2020, 14:05 - Ann: An old wolpertinger\n24/12/2020, 14:06 - Tom: Yes");
    sheet = await share(ann, visit, {
      files: [{ name: "WhatsApp Chat with Tom.txt", mimeType: "text/plain", buffer }],
    });
    await sheet.getByRole("button", { name: "Import a chat" }).click();
    await press(ann, "Import");
    await press(ann, "Open the chat");
    await messages(ann).getByText("An old wolpertinger").waitFor();

    assert.deepEqual(answers, [true, true, true]);
    assert.equal(await filesWith(visit.cluster.data, "wolpertinger"), 0);
    await ann.goto("about:blank");
    await ann.goto(`${visit.url}/chat/#share/lost`);
    const chooser = ann.waitForEvent("filechooser");
    await ann
      .getByRole("dialog", { name: "Nothing has arrived" })
      .getByRole("button", { name: "Choose files" })
      .click();
    await (await chooser).setFiles({ name: "chat.zip", mimeType: "application/zip", buffer });
    await ann.getByRole("dialog").getByRole("button", { name: "Import a chat" }).waitFor();
  },
  { hasServiceWorker: true },
);
