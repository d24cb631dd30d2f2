// Scene of an upgrade: two people chat with the pages of a release, and go on with the pages of this version.

import assert from "node:assert/strict";
import { until } from "../../client/tests/cluster.js";
import { assertAbsent, keeps, messages, say, talkTo } from "../support/browser.js";
import { filesWith } from "../support/disk-search.js";
import { becomes } from "../support/eventually.js";

/** @import { Page } from "playwright-core" */
/** @import { Visit } from "../support/browser.js" */

/** Returns the safety number of the open conversation. @param {Page} page */
async function safetyNumber(page) {
  await page.getByRole("button", { name: "Messages are end-to-end encrypted" }).click();
  const number = await page.getByRole("group", { name: "Safety number" }).innerText();
  await page.getByRole("button", { name: "Back", exact: true }).click();
  await page.getByRole("button", { name: "Close" }).click();
  return number;
}

/** Returns the content of a received file. @param {Page} page @param {string} name */
async function download(page, name) {
  const [saved] = await Promise.all([
    page.waitForEvent("download"),
    messages(page).filter({ hasText: name }).getByRole("button", { name: "Save" }).click(),
  ]);
  return Buffer.concat(await (await saved.createReadStream()).toArray()).toString();
}

/** The list of calls needs an index, which the storage of version 0.2.0 lacks. @param {Page} page */
async function findMissedCall(page) {
  await page.getByRole("button", { name: "Menu", exact: true }).click();
  await page.getByRole("menuitem", { name: "Calls" }).click();
  await page.getByRole("list", { name: "Calls" }).getByText("Missed voice call").waitFor();
  await page.getByRole("button", { name: "Close" }).click();
}

/**
 * Lets Ann send a text, a missed call and a file to Bob, and a further text after he has left.
 *
 * @param {Visit} visit @param {Page} ann @param {Page} bob
 * @returns Their safety number, and the addresses of their conversation.
 */
export async function writeHistory(visit, ann, bob) {
  await talkTo(ann, visit.user("bob"));
  await say(ann, "An old wolpertinger");
  await ann.evaluate(
    async (conv) => {
      const file = new File(["The plan of the wolpertinger"], "plan.txt", { type: "text/plain" });
      const talk = /** @type {any} */ (document.querySelector("talk-list")).chat.talk(conv);
      await talk.send({ kind: "call", body: '{"outcome":"missed"}' });
      await talk.sendFile(file);
    },
    `u:${visit.user("bob")}`,
  );
  await bob.getByRole("link", { name: /Ann.*plan\.txt/ }).click();
  await messages(bob).filter({ hasText: "An old wolpertinger" }).waitFor();
  // A released page does not say when its history has left the closed sheet. Until then, a navigation would be cancelled.
  const depth = () => bob.evaluate(() => history.state?.depth);
  const depthOfChat = await depth();
  const number = await safetyNumber(bob);
  await becomes(depth, depthOfChat);
  const [ofAnn, ofBob] = [ann.url(), bob.url()];
  await bob.goto("about:blank");
  await say(ann, "A waiting wolpertinger");
  await messages(ann).filter({ hasText: "A waiting" }).waitFor();
  await keeps(ann, "outbox", 0);
  return { number, ofAnn, ofBob };
}

/** Checks that Bob has the result of `writeHistory`. @param {Page} bob @param {string} number */
export async function assertHistory(bob, number) {
  for (const text of ["An old", "A waiting"]) await messages(bob).filter({ hasText: text }).waitFor();
  assert.equal(await download(bob, "plan.txt"), "The plan of the wolpertinger");
  assert.equal(await safetyNumber(bob), number);
  await findMissedCall(bob);
}

/** Checks that Ann writes encrypted with Bob and with a new account. @param {Visit} visit @param {Page} ann @param {Page} bob @param {string} annsUser */
export async function assertChatGoesOn(visit, ann, bob, annsUser) {
  await say(bob, "A new wolpertinger");
  for (const text of ["An old", "plan.txt", "A new"]) await messages(ann).filter({ hasText: text }).waitFor();
  for (const page of [ann, bob]) await assertAbsent(page.getByRole("img", { name: "Not encrypted" }));

  const cleo = (await visit.encryptedClient("Cleo")).talk(`u:${annsUser}`);
  await cleo.send("Is that a wolpertinger?");
  await ann.getByRole("link", { name: /Cleo.*Is that/ }).click();
  await say(ann, "Yes, a wolpertinger");
  await until(cleo.messages, (all) => all.at(-1)?.body === "Yes, a wolpertinger");
  assert.notEqual(await filesWith(visit.cluster.data, visit.user("cleo")), 0);
  assert.equal(await filesWith(visit.cluster.data, "wolpertinger"), 0);
}
