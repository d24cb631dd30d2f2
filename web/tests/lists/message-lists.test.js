// Browser test of message info, pins, selections, unread marks, and the lists of stars and calls.

import assert from "node:assert/strict";
import { fileOf } from "../../client/rookery.js";
import { until } from "../../client/tests/cluster.js";
import { checkAccessibility } from "../support/axe.js";
import { boxOf, browserTest, messages, say, talkTo } from "../support/browser.js";
import { becomes } from "../support/eventually.js";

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
  await ann.getByRole("button", { name: "Later 1" }).locator(".avatar").waitFor();
  await click(ann, "View votes");
  await list(ann, "Later").getByText("Bob").waitFor();
  await becomes(() => list(ann, "Not voted").getByRole("listitem").locator("b").allTextContents(), ["You"]);
  await checkAndClose(ann, "votes");
  await talk.closePoll(talk.messages.value.at(-1));
  await row(ann, "When?").getByText("Poll closed").waitFor();
  await ann.getByRole("button", { name: "Now", disabled: true }).waitFor();
}

async function pinAndForward(ann, talk) {
  const bar = ann.getByRole("button", { name: /Pinned by Bob.*Milk/ });
  await talk.pin(talk.messages.value[0], true);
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
  await checkAccessibility(ann, "unread chats");
  await mark.click();
  await mark.waitFor({ state: "detached" });
  await ann.getByRole("link", { name: "Bob" }).waitFor({ state: "detached" });
}

browserTest("messages are examined, pinned, forwarded together, and found again in lists", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.plainClient("Bob")]);
  const talk = bob.talk(`u:${visit.user("ann")}`);
  talk.messages.subscribe(() => talk.read());
  await talkTo(ann, visit.user("bob"));
  await say(ann, "Milk", "Bread");
  await row(ann, "Bread").getByRole("img", { name: "Read" }).waitFor();
  await showPeople(ann, talk);
  await pinAndForward(ann, talk);
  await choose(ann, "Milk", "Star");
  await row(ann, "Milk").locator(".meta:not(.aside)").getByRole("img", { name: "Starred" }).waitFor();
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

/** Holds a finger on a message until its menu is open. */
async function press(page, text) {
  const bubble = row(page, text).locator(".bubble");
  await bubble.tap({ trial: true });
  const { x, y, height } = await boxOf(bubble);
  const session = await page.context().newCDPSession(page);
  await session.send("Input.dispatchTouchEvent", {
    type: "touchStart",
    touchPoints: [{ x: x + 6, y: y + height / 2 }],
  });
  await page.getByRole("menu").waitFor();
  await session.send("Input.dispatchTouchEvent", { type: "touchEnd", touchPoints: [] });
  return bubble;
}

const tap = (scope, name, role = "button") => scope.getByRole(role, { name, exact: true }).tap();

async function select(page, first, ...rows) {
  await press(page, first);
  await tap(page, "Select", "menuitem");
  for (const each of rows) await each.tap();
  await page.getByText(`${rows.length + 1} selected`).waitFor();
}

/** The node's answer about the sticker comes late. The card behind it must wait. */
async function forwardInOrder(ann, group, inbox) {
  const picture = await ann.screenshot({ clip: { x: 0, y: 0, width: 64, height: 64 } });
  await group.sendFile(new Blob([picture], { type: "image/png" }), { sticker: true, w: 64, h: 64 });
  const card = await group.send("👤 Zoe (@zoe)");
  await select(ann, "Zoe", ann.locator("message-row.sticker"), row(ann, "Milk"));
  await ann.route("**/keep*", async (route) => {
    await until(inbox.messages, ({ length }) => length > 0);
    await route.continue();
  });
  await tap(ann, "Forward");
  await list(ann, "Forward to").getByRole("checkbox", { name: "Bob" }).tap();
  await tap(ann.getByRole("dialog"), "Send");
  const [text, sticker, last] = await until(inbox.messages, ({ length }) => length === 3);
  assert.deepEqual([text.body, fileOf(sticker)?.sticker, last.body], ["Milk", true, card.body]);
  assert.deepEqual(Buffer.from(await (await inbox.chat.openFile(sticker)).arrayBuffer()), picture);
}

browserTest("a finger lifts a message, sees who has read and reacted, and acts on a selection", async (visit) => {
  const phone = { viewport: { width: 390, height: 780 }, hasTouch: true, isMobile: true };
  const options = { ...phone, permissions: ["clipboard-read", "clipboard-write"] };
  const [bob, eve, ann] = await Promise.all([
    visit.plainClient("Bob"),
    visit.plainClient("Eve"),
    visit.join("Ann", { options }),
  ]);
  await eve.settings({ readReceipts: false });
  const group = await bob.createGroup("Lake", [visit.user("ann"), eve.user]);
  for (const talk of [eve.talk(group.conv), group]) talk.messages.subscribe(() => talk.read());
  await ann.getByRole("link", { name: "Lake" }).tap();
  await ann.getByRole("textbox", { name: "Message" }).fill("Milk");
  await tap(ann, "Send");
  await row(ann, "Milk").getByRole("img", { name: "Delivered" }).waitFor();

  const bubble = await press(ann, "Milk");
  await checkAccessibility(ann, "lifted message");
  await becomes(
    () => Promise.all([bubble, ann.getByRole("menu")].map(boxOf)),
    ([message, menu]) =>
      message.y > 0 && message.y + message.height <= menu.y && menu.y + menu.height <= phone.viewport.height,
  );
  await tap(ann, "👍", "menuitemradio");
  await tap(ann, "👍 You");
  await list(ann, "Read by").getByText("Bob").waitFor();
  await list(ann, "Delivered to").getByText("Eve").waitFor();
  await checkAccessibility(ann, "message info on a phone");
  await tap(list(ann, "👍"), "Remove");
  await ann.locator(".reaction").waitFor({ state: "detached" });

  await forwardInOrder(ann, group, bob.talk(`u:${visit.user("ann")}`));
  await group.send("Bread");
  await press(ann, "Bread");
  // This tap is on the button that leaves the chat. It only closes the menu.
  await ann.touchscreen.tap(24, 28);
  await ann.getByRole("menu").waitFor({ state: "detached" });
  await select(ann, "Bread", row(ann, "Milk"));
  await tap(ann, "Copy");
  await becomes(() => ann.evaluate(() => navigator.clipboard.readText()), "Ann: Milk\nBob: Bread");
  await select(ann, "Bread", row(ann, "Milk"));
  await tap(ann, "Delete for me");
  await tap(ann.getByRole("dialog"), "Delete");
  await row(ann, /Milk|Bread/).waitFor({ state: "detached" });
});
