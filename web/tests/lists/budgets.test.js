// Browser test of the work for a small change: styled elements, layouts and IndexedDB transactions. Counts do not depend on
// the speed of the machine. `tools/chat-speed.js` measures the times.

import assert from "node:assert/strict";
import { once } from "node:events";
import WebSocket from "ws";
import { assertAbsent, browserTest, messages, settled } from "../support/browser.js";
import { ChatScene, PHONE } from "../support/chat-scene.js";
import { becomes } from "../support/eventually.js";
import { tokenFor } from "../support/tokens.js";

/**
 * In a wide window, where the list of chats changes too. The page has about 1,000 elements. The margins allow for each check
 * mark to come in a frame and a write of its own. One style for each row exceeds them.
 */
const BUDGETS = {
  open: { styles: 800, layouts: 7, transactions: 8 },
  send: { styles: 90, layouts: 10, transactions: 16 },
  members: { styles: 800, layouts: 7 },
  votes: { styles: 800, layouts: 7 },
  search: { styles: 500, layouts: 6 },
  receive: { styles: 60, layouts: 8, transactions: 11 },
};
/** Measurements of each step. The lowest count is the step's own, because background work of the page only adds to it. */
const SAMPLES = 3;
const [SHORT, LONG] = [50, 250];

/** Runs in the page. Leaves a mark in the trace for each transaction. */
function markTransactions() {
  const { transaction } = IDBDatabase.prototype;
  IDBDatabase.prototype.transaction = function (...given) {
    console.timeStamp("transaction");
    return transaction.apply(this, given);
  };
}

/** Returns the work that a step causes. */
async function countsOf(page, step) {
  const session = await page.context().newCDPSession(page);
  const events = [];
  session.on("Tracing.dataCollected", ({ value }) => events.push(...value));
  await settled(page);
  await session.send("Tracing.start", { traceConfig: { includedCategories: ["devtools.timeline"] } });
  await step();
  await settled(page);
  await Promise.all([once(session, "Tracing.tracingComplete"), session.send("Tracing.end")]);
  await session.detach();
  const named = (wanted) => events.filter(({ name }) => name === wanted);
  return {
    styles: named("UpdateLayoutTree").reduce((sum, { args }) => sum + (args.elementCount ?? 0), 0),
    layouts: named("Layout").length,
    transactions: named("TimeStamp").filter(({ args }) => args.data.message === "transaction").length,
  };
}

/** `measure` returns counts. A count of 0 means that the trace has changed its names. */
async function assertBudget(name, measure) {
  const samples = [];
  while (samples.length < SAMPLES) samples.push(await measure(samples.length));
  for (const [key, most] of Object.entries(BUDGETS[name])) {
    const counts = samples.map((sample) => sample[key]);
    const lowest = Math.min(...counts);
    assert.ok(lowest > 0 && lowest <= most, `${name}: ${counts.join(", ")} ${key}, and the budget is ${most}`);
  }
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
  const long = await scene.addChat(LONG);
  // The library keeps the messages of a chat that was open, so each sample opens another one.
  const shorts = [];
  while (shorts.length < SAMPLES) shorts.push(await scene.addChat(SHORT - shorts.length));
  const [short] = shorts;
  await scene.fillList();

  const assertBudgetsOfTexts = async (partner) => {
    await scene.exchange(partner);
    await assertBudget("send", async () => {
      await scene.type();
      return countsOf(page, () => scene.send(partner).then(() => becomes(() => isLastRead(page), true)));
    });
    await assertBudget("receive", () => countsOf(page, () => scene.receive(partner)));
  };

  await scene.open(long);
  await scene.scrollBack(LONG);
  await scene.scrollToEnd();
  await becomes(
    () => messages(page).count(),
    (count) => count <= 100,
    "the rows after the return to the end",
  );
  await assertBudgetsOfTexts(long);

  // This follows the texts, because the encryption reads its store for a while after the page's start.
  await assertBudget("open", async (earlier) => {
    await page.evaluate(() => (location.hash = ""));
    await page.locator("talk-view").waitFor({ state: "detached" });
    return countsOf(page, () => scene.open(shorts.at(-1 - earlier)));
  });
  await assertBudgetsOfTexts(short);

  // A check mark leaves the rest of its row alone, so a selected text stays selected.
  const { talk } = short;
  short.stopReading();
  await scene.type();
  await scene.send(short);
  await lastRow(page).getByRole("img", { name: "Delivered" }).waitFor();
  const time = await lastRow(page).locator("time").elementHandle();
  talk.read();
  await lastRow(page).getByRole("img", { name: "Read" }).waitFor();
  assert.equal(await time.evaluate(({ isConnected }) => isConnected), true);

  // A phone draws no list below the open chat. The list that is stored for the next start is up to date all the same.
  await page.setViewportSize(PHONE.viewport);
  await settled(page);
  await talk.send("Behind the chat");
  await lastRow(page).getByText("Behind the chat").waitFor();
  await assertAbsent(page.locator("talk-row").getByText("Behind the chat"));
  const stored = await page.evaluate(() => dispatchEvent(new Event("pagehide")) && localStorage.getItem("last-list"));
  assert.match(stored, /Behind the chat/);

  // Without frames, a message is still stored, acknowledged and counted. Only a drawn one is read.
  await becomes(() => talk.messages.value.at(-1).state, "read");
  await page.evaluate(() => (window.requestAnimationFrame = () => 0));
  await talk.send("Are you there?");
  await becomes(() => talk.messages.value.at(-1).state, "delivered");
  await becomes(() => page.title(), "(1) Rookery");
  await page.evaluate(() => dispatchEvent(new Event("visibilitychange")));
  await becomes(() => talk.messages.value.at(-1).state, "read");
});

/** The first login with a token creates its account. */
async function firstLogin(url, token, device) {
  const socket = new WebSocket(`${url.replace("http", "ws")}/v1/socket`);
  await once(socket, "message");
  socket.send(JSON.stringify({ id: "1", op: "auth", d: { token, device } }));
  const [reply] = await once(socket, "message");
  assert.ok(JSON.parse(reply).ok, `${reply}`);
  socket.close();
}

browserTest(
  "the info of a group of 1,000, its search and the details of its poll draw only the first members",
  async (visit) => {
    const page = await visit.join("Ann");
    const members = Array.from({ length: 999 }, (_, index) => `member${index}`);
    const { token, device } = await page.locator("talk-list").evaluate(({ chat }) => chat.data.session);
    const left = [...members];
    const enter = async () => {
      while (left.length) await firstLogin(visit.url, await tokenFor(visit.cluster, token, left.pop()), device);
    };
    await Promise.all(Array.from({ length: 32 }, enter));
    await page.locator("talk-list").evaluate(async ({ chat }, users) => {
      location.hash = (await chat.createGroup("Town", users)).conv;
    }, members);
    await page.locator("talk-view header").getByText("1,000 members").waitFor();
    const rows = () => page.evaluate(() => document.querySelectorAll("member-list li").length);

    await assertBudget("members", async (earlier) => {
      if (earlier) await page.getByRole("button", { name: "Close" }).click();
      return countsOf(page, async () => {
        await page.evaluate(() => document.querySelector("talk-view .identity").click());
        await becomes(rows, 31);
      });
    });
    const search = page.getByRole("searchbox", { name: "Search members" });
    await assertBudget("search", async (earlier) => {
      await search.fill("member9");
      await becomes(rows, 31);
      return countsOf(page, () => page.keyboard.type(`${earlier}`).then(() => becomes(rows, (count) => count < 31)));
    });

    await page.getByRole("button", { name: "Close" }).click();
    await page.locator("talk-list").evaluate(({ chat }) => chat.talk(location.hash.slice(1)).poll("Who comes?", ["I"]));
    await lastRow(page).getByRole("img", { name: "Sent" }).waitFor();
    await page.getByRole("group", { name: "Who comes?" }).getByRole("button").click();
    await page.getByRole("button", { name: "View votes" }).waitFor();
    const lists = () => page.evaluate(() => document.querySelectorAll("message-info-sheet ul").length);
    await assertBudget("votes", async (earlier) => {
      if (earlier) await page.getByRole("button", { name: "Close" }).click();
      return countsOf(page, async () => {
        await page.evaluate(() => document.querySelector(".view-votes").click());
        await becomes(lists, 3);
      });
    });
    const absent = page.getByRole("list", { name: "Not voted" });
    await page.getByRole("heading", { name: "Not voted · 999" }).waitFor();
    await absent.getByRole("button", { name: "Show more people" }).click();
    await becomes(() => absent.getByRole("listitem").count(), 125);
  },
);
