// Measures the return of the web chat to waiting encrypted messages, with Chromium and one real node:
// `node tools/backlog-speed.js [--messages COUNT] [--senders COUNT] [--mixed] [--open]`.
//
// `--mixed` sends every second message to a group, and makes three of ten an edit, a reaction and an erasure.
// `--open` returns to the chat of the first sender, and not to the list.

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { parseArgs } from "node:util";
import { chromium } from "playwright-core";
import { isLive, open, PRODUCT, start, until } from "../client/tests/cluster.js";
import { memoryStore } from "../client/rookery.js";
import { openSeal } from "../e2ee/seal.js";
import { program, QUIET } from "../tests/support/chromium.js";

/** @import { Page } from "playwright-core" */
/** @import { Chat, Conv } from "../client/rookery.js" */

const { values } = parseArgs({
  options: {
    messages: { type: "string", default: "5000" },
    senders: { type: "string", default: "1" },
    mixed: { type: "boolean" },
    open: { type: "boolean" },
  },
});
/** Number of messages that a sender writes in one turn. */
const TURN = 10;
const TEXT = "The lake at seven? ".repeat(8);
const CHAT = `document.querySelector("talk-list").chat`;

const cluster = await start(1, "", PRODUCT);
// Other profiles keep IndexedDB in memory.
const profile = await mkdtemp(join(tmpdir(), "rookery-profile-"));
const browser = await chromium.launchPersistentContext(profile, {
  executablePath: program,
  args: QUIET,
  serviceWorkers: "block",
  locale: "en-GB",
});
browser.setDefaultTimeout(600_000);
await browser.addInitScript(`self.transactions = 0;
  IDBDatabase.prototype.transaction = new Proxy(IDBDatabase.prototype.transaction, {
    apply: (...given) => (self.transactions++, Reflect.apply(...given)),
  });`);

/** Returns the processor seconds of all processes of the browser. */
async function processorTime() {
  const session = await browser.browser()?.newBrowserCDPSession();
  const { processInfo = [] } = (await session?.send("SystemInfo.getProcessInfo")) ?? {};
  return processInfo.reduce((sum, { cpuTime }) => sum + cpuTime, 0);
}

/** Waits until the page has stored all events, and has removed what erasures leave. @param {Page} page */
async function caughtUp(page) {
  await page.locator("html[data-ready]").waitFor({ state: "attached" });
  while (await page.evaluate(`${CHAT}.link.value.state !== "live" || ${CHAT}.tables.purges.size`))
    await setTimeout(200);
}

/** @param {Page} page */
async function signIn(page) {
  const account = open(cluster.urls[0], "bob");
  await isLive(account);
  await account.signOut();
  await page.goto(cluster.urls[0]);
  await page.getByLabel("User name").fill("bob");
  await page.getByLabel("Password", { exact: true }).fill("correct horse");
  await page.keyboard.press("Enter");
  await caughtUp(page);
}

/** Returns a user who has a conversation with the user of the page. @param {Page} page @param {string} user */
async function startSender(page, user) {
  const chat = open(cluster.urls[0], user, {
    store: memoryStore(),
    seal: { close: (...given) => seal.close(...given), open: (message) => seal.open(message) },
  });
  const seal = openSeal(chat, memoryStore());
  await until(seal.device, ({ state }) => state === "active");
  await page.evaluate(`${CHAT}.talk("u:${user}").send("Hello")`);
  await chat.talk("u:bob").send("Hello");
  return { chat, seal };
}

/** @param {Chat} chat @param {Conv} conv */
async function writeTurn(chat, conv) {
  const talk = chat.talk(conv);
  const sent = await Promise.all(Array.from({ length: values.mixed ? TURN - 3 : TURN }, () => talk.send(TEXT)));
  if (values.mixed) await Promise.all([talk.edit(sent[0], "Eight?"), talk.react(sent[1], "👍"), talk.erase(sent[2])]);
}

/** @type {Awaited<ReturnType<typeof startSender>>[]} */
const senders = [];
try {
  const [page] = browser.pages();
  await signIn(page);
  const names = Array.from({ length: Number(values.senders) }, (_, i) => `sender${i}`);
  for (const user of names) senders.push(await startSender(page, user));
  const group = /** @type {Conv} */ (
    await page.evaluate(`${CHAT}.createGroup("Club", ${JSON.stringify(names)}).then(({ conv }) => conv)`)
  );
  await page.goto("about:blank");
  for (let turn = 0; turn < Number(values.messages) / TURN; turn++)
    await writeTurn(senders[(turn >> 1) % senders.length].chat, values.mixed && turn % 2 ? group : "u:bob");

  const before = await processorTime();
  await page.goto(cluster.urls[0]);
  if (values.open) await page.locator("talk-list").getByText(names[0], { exact: true }).first().click();
  await caughtUp(page);
  const [seconds, transactions] = [(await processorTime()) - before, await page.evaluate("transactions")];
  const readable = await page.evaluate(`${CHAT}.data.store.read("messages", { from: "", to: "~" })
    .then((rows) => rows.filter(({ body }) => body === ${JSON.stringify(TEXT)}).length)`);
  console.log(`${transactions} transactions, ${seconds.toFixed(1)} s of processor time, ${readable} readable texts`);
} finally {
  for (const { chat, seal } of senders) {
    seal.stop();
    await chat.close();
  }
  await browser.close();
  await cluster.stop();
  await rm(profile, { recursive: true });
}
