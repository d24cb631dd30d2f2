// Browser test of the work for a small change: styled elements, layouts and IndexedDB transactions. Counts do not depend on
// the speed of the machine. `tools/chat-speed.js` measures the times.

import assert from "node:assert/strict";
import { once } from "node:events";
import { browserTest, messages } from "../support/browser.js";
import { ChatScene } from "../support/chat-scene.js";
import { becomes } from "../support/eventually.js";

/** In a wide window, where the list of chats changes too. The page has about 1,000 elements. */
const BUDGETS = {
  open: { styles: 1_000, layouts: 12, transactions: 6 },
  send: { styles: 150, layouts: 8, transactions: 16 },
  receive: { styles: 100, layouts: 6, transactions: 11 },
};
/** The page's background work can fall into a step, and only adds to its counts. So one of some attempts must fit. */
const ATTEMPTS = 4;
const [SHORT, LONG] = [50, 250];

/** Runs in the page. Leaves a mark in the trace for each transaction. */
function markTransactions() {
  const { transaction } = IDBDatabase.prototype;
  IDBDatabase.prototype.transaction = function (...given) {
    console.timeStamp("transaction");
    return transaction.apply(this, given);
  };
}

/** Runs in the page. Waits until the writes so far are stored and drawn. */
async function settle() {
  const { chat } = document.querySelector("talk-list");
  await Promise.all([chat.data.idle, chat.talks.idle]);
  for (let frame = 0; frame < 2; frame++) await new Promise(requestAnimationFrame);
}

/** Returns the work that a step causes. */
async function countsOf(page, step) {
  const session = await page.context().newCDPSession(page);
  const events = [];
  session.on("Tracing.dataCollected", ({ value }) => events.push(...value));
  await page.evaluate(settle);
  await session.send("Tracing.start", { traceConfig: { includedCategories: ["devtools.timeline"] } });
  await step();
  await page.evaluate(settle);
  await Promise.all([once(session, "Tracing.tracingComplete"), session.send("Tracing.end")]);
  await session.detach();
  const named = (wanted) => events.filter(({ name }) => name === wanted);
  return {
    styles: named("UpdateLayoutTree").reduce((sum, { args }) => sum + (args.elementCount ?? 0), 0),
    layouts: named("Layout").length,
    transactions: named("TimeStamp").filter(({ args }) => args.data.message === "transaction").length,
  };
}

/** `attempt` returns counts. A count of 0 means that the trace has changed its names. */
async function assertBudget(name, attempt) {
  const tried = [];
  const fits = (counts) => Object.entries(BUDGETS[name]).every(([key, most]) => counts[key] > 0 && counts[key] <= most);
  while (tried.length < ATTEMPTS && !tried.some(fits)) tried.push(await attempt(tried.length));
  console.log(name, JSON.stringify(tried)); // DEBUG
  assert.ok(tried.some(fits), `${name}: ${JSON.stringify(tried)} exceeds ${JSON.stringify(BUDGETS[name])}`);
}

const lastRow = (page) => messages(page).last();
/** The driver's own search for an element would cause styles. */
const isLastRead = (page) => page.evaluate(() => !!document.querySelector("message-row:last-child .read"));

browserTest("a small change costs little, however large the page is", async (visit) => {
  const page = await (await visit.profile()).newPage();
  await page.addInitScript(markTransactions);
  const scene = new ChatScene(page, visit.url, visit.user("a"));
  visit.clients.push(scene);
  await scene.signUp();
  const [short, long] = [await scene.addChat(SHORT), await scene.addChat(LONG)];
  await scene.fillList();

  await assertBudget("open", async (earlier) => {
    // The library keeps the messages of a chat that was open.
    if (earlier) await scene.restart();
    return countsOf(page, () => scene.open(short));
  });
  const assertBudgetsOfTexts = async (partner) => {
    await scene.exchange(partner);
    await assertBudget("send", async () => {
      await scene.type();
      return countsOf(page, () => scene.send(partner).then(() => becomes(() => isLastRead(page), true)));
    });
    await assertBudget("receive", () => countsOf(page, () => scene.receive(partner)));
  };
  await assertBudgetsOfTexts(short);

  await scene.open(long);
  await scene.scrollBack(LONG);
  await scene.scrollToEnd();
  await becomes(
    () => messages(page).count(),
    (count) => count <= 100,
    "the rows after the return to the end",
  );
  await assertBudgetsOfTexts(long);

  // A check mark leaves the rest of its row alone, so a selected text stays selected.
  const { talk } = short;
  await scene.open(short);
  short.stopReading();
  await scene.type();
  await scene.send(short);
  await lastRow(page).getByRole("img", { name: "Delivered" }).waitFor();
  const time = await lastRow(page).locator("time").elementHandle();
  talk.read();
  await lastRow(page).getByRole("img", { name: "Read" }).waitFor();
  assert.equal(await time.evaluate(({ isConnected }) => isConnected), true);

  // Without frames, a message is still stored, acknowledged and counted. Only a drawn one is read.
  await page.evaluate(() => (window.requestAnimationFrame = () => 0));
  await talk.send("Are you there?");
  await becomes(() => talk.messages.value.at(-1).state, "delivered");
  await becomes(() => page.title(), "(1) Rookery");
  await page.evaluate(() => document.dispatchEvent(new Event("visibilitychange")));
  await becomes(() => talk.messages.value.at(-1).state, "read");
});
