// Browser test of message info, pins, selections, unread marks, and the lists of stars and calls.

import assert from "node:assert/strict";
import { until } from "../../client/tests/cluster.js";
import { AXE, checkAccessibility } from "../support/axe.js";
import { browserTest, messages, say, talkTo } from "../support/browser.js";

const click = (scope, name, role = "button") => scope.getByRole(role, { name, exact: true }).click();
const row = (page, hasText) => messages(page).filter({ hasText }).first();
const list = (page, name) => page.getByRole("list", { name, exact: true });

async function choose(page, text, entry) {
  await row(page, text).click({ button: "right" });
  await click(page, entry, "menuitem");
}

async function checkAndClose(page, view) {
  await checkAccessibility(page, view);
  await page.keyboard.press("Escape");
  await page.locator("dialog.sheet").waitFor({ state: "detached" });
}

async function showPeople(ann, talk) {
  const [first] = await until(talk.messages, ({ length }) => length === 2);
  await talk.react(first, "👍");
  await choose(ann, "Milk", "Info");
  for (const name of ["👍", "Read by"]) await list(ann, name).getByText("Bob").waitFor();
  await checkAndClose(ann, "message info");
  await talk.vote(await talk.poll("When?", ["Now", "Later"]), [1]);
  await click(ann, "View votes");
  await list(ann, "Later").getByText("Bob").waitFor();
  await checkAndClose(ann, "votes");
}

async function pinAndForward(ann, talk) {
  const bar = ann.getByRole("button", { name: /Pinned message.*Milk/ });
  await talk.send({ kind: ".pin", body: "1", replyTo: talk.messages.value[0] });
  await bar.waitFor();
  await choose(ann, "Bread", "Select");
  await row(ann, "Milk").click();
  await ann.getByText("2 selected").waitFor();
  await checkAccessibility(ann, "pin and selection");
  await click(ann, "Forward");
  for (const name of ["Bob", "Notes to yourself"])
    await list(ann, "Forward to").getByRole("checkbox", { name }).check();
  await checkAccessibility(ann, "forward");
  assert.equal(talk.messages.value.length, 3, "choosing a chat sends nothing");
  await click(ann.getByRole("dialog"), "Send");
  const all = await until(talk.messages, ({ length }) => length === 5);
  assert.deepEqual([all[3].body, all[4].body], ["Milk", "Bread"]);
  await ann.getByRole("link", { name: /Notes to yourself.*Bread/ }).waitFor();
  await choose(ann, "Milk", "Unpin");
  await bar.waitFor({ state: "hidden" });
}

async function markUnread(ann) {
  const notes = ann.getByRole("link", { name: "Notes to yourself" });
  const mark = notes.filter({ hasText: "Marked as unread" });
  await notes.click({ button: "right" });
  await click(ann, "Mark as unread", "menuitem");
  await click(ann, "Unread");
  await mark.click();
  await mark.waitFor({ state: "detached" });
  await ann.getByRole("link", { name: "Bob" }).waitFor({ state: "detached" });
}

browserTest("messages are examined, pinned, forwarded together, and found again in lists", async (visit) => {
  const context = await visit.profile();
  await context.addInitScript({ path: AXE });
  const ann = await context.newPage();
  await ann.goto(visit.url);
  const [bob] = await Promise.all([visit.plainClient("Bob"), visit.register(ann, "Ann")]);
  const talk = bob.talk(`u:${visit.user("ann")}`);
  talk.messages.subscribe(() => talk.read());
  await talkTo(ann, visit.user("bob"));
  await say(ann, "Milk", "Bread");
  await row(ann, "Bread").getByRole("img", { name: "Read" }).waitFor();
  await showPeople(ann, talk);
  await pinAndForward(ann, talk);
  await choose(ann, "Milk", "Star");
  await talk.send({ kind: "call", body: '{"outcome":"missed"}' });
  await row(ann, "Missed voice call").waitFor();
  for (const [name, text] of Object.entries({ "Starred messages": "Milk", Calls: "Missed voice call" })) {
    await click(ann, "Menu");
    await click(ann, name, "menuitem");
    await list(ann, name).getByText(text).waitFor();
    await checkAndClose(ann, name);
  }
  await markUnread(ann);
});
