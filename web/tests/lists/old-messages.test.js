// Browser tests of a chat with years of messages: search, files, links and dates, and what screen readers get.

import assert from "node:assert/strict";
import { oldMessages } from "../../e2ee/tests/backup/history.js";
import { assertAbsent, browserTest, makeContacts, messages, say, talkTo } from "../support/browser.js";
import { becomes } from "../support/eventually.js";

browserTest("search, files, links and dates reach the oldest messages", async (visit) => {
  const [ann, bob] = await Promise.all([visit.person("Ann"), visit.plainClient("Bob")]);
  await makeContacts(ann, bob);
  const conv = `u:${bob.user}`;
  const file = { id: "a".repeat(32), key: "A".repeat(43), size: 900, type: "application/pdf", name: "lease.pdf" };
  const texts = Array.from({ length: 2_000 }, (_, index) => (index < 60 ? `dentist ${index}` : `weather ${index}`));
  const changes = oldMessages(conv, [
    { kind: "media", body: JSON.stringify(file) },
    "See https://example.org/flat",
    ...texts,
  ]);
  await ann.locator("talk-list").evaluate(({ chat }, all) => chat.data.commit(all), changes);
  await talkTo(ann, bob.user);
  await bob.talk(`u:${visit.user("ann")}`).send("Hello");
  await messages(ann).getByText("Hello").waitFor();

  await ann.locator("talk-view .identity").click();
  await ann.getByRole("button", { name: "Media, files and links" }).click();
  for (const [tab, entry] of [
    ["Files", "lease.pdf"],
    ["Links", "example.org/flat"],
  ]) {
    await ann.getByRole("button", { name: tab, exact: true }).click();
    await ann.locator("chat-gallery").getByText(entry).waitFor();
  }
  const loaded = await ann
    .locator("talk-list")
    .evaluate(({ chat }, name) => chat.talk(name).messages.value.length, conv);
  assert.ok(loaded < 500, `${loaded} messages are loaded`);
  await ann.evaluate(() => document.querySelectorAll("dialog").forEach((dialog) => dialog.close()));

  await ann.getByRole("button", { name: "Search in this conversation" }).click();
  const sheet = ann.locator("search-sheet");
  await sheet.getByRole("searchbox").fill("dentist");
  await sheet.getByRole("button", { name: "Show more" }).click();
  await becomes(() => sheet.locator(".found").count(), 60);
  await sheet.getByRole("searchbox").fill("");
  await sheet.getByRole("button", { name: "Go to a date" }).click();
  await sheet.getByLabel("Go to a date").fill("2019-12-24");
  await sheet.getByRole("button", { name: "Show in chat" }).click();
  await messages(ann).getByText("lease.pdf").waitFor();
});

browserTest(
  "a new message is announced once, a long one folds, and a deleted one hands on the focus",
  async (visit) => {
    const [ann, you] = await Promise.all([visit.person("Ann"), visit.join("You")]);
    await makeContacts(ann, you);
    await talkTo(you, visit.user("ann"));
    await talkTo(ann, visit.user("you"));
    await say(you, "Hello");
    await messages(ann).getByText("Hello").waitFor();
    await ann.locator(".announcer").evaluate((region) => {
      window.heard = [];
      const note = (records) =>
        window.heard.push(...records.flatMap(({ addedNodes }) => [...addedNodes].map((node) => node.textContent)));
      new MutationObserver(note).observe(region, { childList: true });
    });
    await say(you, "Bread", "Cheese");
    await messages(ann).getByText("Cheese").waitFor();
    await say(ann, "word ".repeat(400));
    await ann.getByRole("button", { name: "Read more" }).click();
    await assertAbsent(ann.locator("message-row .folded"));
    const name = `You (@${visit.user("you")})`;
    const heard = await ann.evaluate(() => window.heard.map((text) => text.replace(/[\u2066-\u2069]/g, "")));
    assert.deepEqual(
      heard.filter((text) => /Bread|Cheese|word/.test(text)),
      [`${name}: Bread`, `${name}: Cheese`],
    );

    await messages(ann).filter({ hasText: "Bread" }).focus();
    await ann.keyboard.press("Enter");
    await ann.getByRole("menuitem", { name: "Delete for me" }).click();
    await ann.getByRole("button", { name: "Delete", exact: true }).click();
    await ann.locator("message-row:focus").getByText("Cheese").waitFor();
  },
);
