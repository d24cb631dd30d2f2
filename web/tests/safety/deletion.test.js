// Test of deletion for oneself in the browser. `e2ee/tests/deletion.test.js` has the rules for several devices.

import assert from "node:assert/strict";
import { until } from "../../client/tests/cluster.js";
import { photo } from "../support/attachments.js";
import { AXE, checkAccessibility } from "../support/axe.js";
import { assertAbsent, browserTest, isStored, keeps, messages, ready, say, talkTo } from "../support/browser.js";
import { becomes, eventually } from "../support/eventually.js";

const row = (page, text) => messages(page).filter({ hasText: text });
const choose = (page, name) => page.getByRole("menuitem", { name, exact: true }).click();
const answer = (page, name) => page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
const forgets = (page, text) => eventually(async () => !(await isStored(page, text)));

async function chooseAction(page, name) {
  await page.getByRole("button", { name: "Actions", exact: true }).click();
  await choose(page, name);
}

browserTest(
  "deleted messages and chats leave all tabs and the storage, and the other side keeps them",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.join("Ann"), visit.encryptedClient("Bob")]);
    await talkTo(ann, visit.user("bob"));
    await say(ann, "Good morning");
    const toAnn = bob.talk(`u:${visit.user("ann")}`);
    await until(toAnn.messages, ({ length }) => length);
    await toAnn.send("An insult");
    await toAnn.sendFile(new Blob([(await photo(ann, "red")).buffer], { type: "image/jpeg" }));
    await keeps(ann, "copies", 1);
    await row(ann, "An insult").click({ button: "right" });
    await choose(ann, "Reply");
    await say(ann, "Stop that");

    // This tab has no socket.
    const tab = await ann.context().newPage();
    await tab.addInitScript({ path: AXE });
    await tab.setViewportSize({ width: 390, height: 800 });
    await tab.goto(ann.url());
    await ready(tab);
    await row(tab, "An insult").first().click({ button: "right" });
    await choose(tab, "Delete for me");
    await answer(tab, "Delete");
    for (const page of [tab, ann]) {
      await row(page, "The original message is not available").waitFor();
      await assertAbsent(row(page, "An insult"));
    }
    await forgets(ann, "An insult");

    await chooseAction(tab, "Clear chat");
    await answer(tab, "Cancel");
    await chooseAction(tab, "Clear chat");
    assert.equal(await isStored(ann, "Good morning"), true);
    await answer(tab, "Clear chat");
    await ann.getByRole("link", { name: /Bob.*No messages yet/ }).waitFor();
    await keeps(ann, "copies", 0);
    for (const text of ["Good morning", "Stop that", "image/"]) await forgets(ann, text);
    for (const page of [ann, tab]) await becomes(() => messages(page).count(), 0);

    await tab.getByRole("textbox", { name: "Message" }).fill("A draft");
    await keeps(ann, "drafts", 1);
    await chooseAction(tab, "Delete chat");
    await checkAccessibility(tab, "question before a deletion");
    await answer(tab, "Delete chat");
    await ann.getByRole("link", { name: /Bob/ }).waitFor({ state: "detached" });
    await keeps(ann, "drafts", 0);

    await toAnn.send("Sorry");
    await tab.getByRole("link", { name: /Bob.*Sorry/ }).click();
    await row(tab, "Sorry").waitFor();
    await assertAbsent(messages(tab).nth(1));
    assert.deepEqual(
      toAnn.messages.value.map(({ kind, body }) => (kind === "media" ? kind : body)),
      ["Good morning", "An insult", "media", "Stop that", "Sorry"],
    );
  },
);
