// Measures the CPU time of the web chat's main thread with many unread messages in one chat, in milliseconds:
// `node tools/unread-speed.js [STORED UNREAD]`.

import { chromium } from "playwright-core";
import { isLive, open, PRODUCT, start } from "../client/tests/cluster.js";
import { program, QUIET } from "../tests/support/chromium.js";
import { eventually } from "../tests/support/eventually.js";
import { threadClock } from "./thread-clock.js";

const [STORED = 100_000, UNREAD = 20_000] = process.argv.slice(2).map(Number);
/** Number of starts, each with one opening. Each opening reads a part of the unread messages, and new ones replace them. */
const RUNS = 5;
const TEXTS = 3;
const CONV = "u:bob";
const CHAT = `document.querySelector("talk-list").chat`;

const cluster = await start(1, "", PRODUCT);
const browser = await chromium.launch({ executablePath: program, args: QUIET });
const page = await browser.newPage({ serviceWorkers: "block", locale: "en-GB", reducedMotion: "reduce" });
const bob = open(cluster.urls[0], "bob");
const ready = () => page.locator("html[data-ready]").waitFor({ state: "attached" });
const unread = async () => Number(await page.evaluate(`${CHAT}.unread.value`));

/** Stores messages of Bob after the stored ones, and marks all but the newest `UNREAD` as read. @param {number} count */
const store = (count) =>
  page.evaluate(`(async ({ messages, data }) => {
    const { received } = messages.summary("${CONV}");
    const end = received + ${count};
    const digit = (text) => "0123456789ABCDEFGHJKMNPQRSTVWXYZ"[parseInt(text, 32)];
    await messages.ingest([{ type: "read", conv: "${CONV}", seq: end - ${UNREAD} }]);
    for (let seq = received; seq < end; ) {
      const rows = Array.from({ length: Math.min(2_000, end - seq) }, () => {
        const at = 1.6e12 + ++seq * 60_000;
        const mid = at.toString(32).padStart(10, "0").replace(/./g, digit).padEnd(26, "0");
        return { conv: "${CONV}", mid, n: 1, seq, at, from: "bob", kind: "text", body: "Text " + seq };
      });
      await messages.ingest([{ type: "page", conv: "${CONV}", rows, from: 0 }]);
    }
  })(${CHAT})`);

/** Lets Bob's next text arrive as an event of the log. The node would give it a number that is read already. */
const receive = () =>
  page.evaluate(`(async ({ messages }) => {
    const { last, received } = messages.summary("${CONV}");
    const d = { ...last, mid: last.mid.slice(0, 10) + String(received).padStart(16, "0"), seq: received + 1 };
    await messages.ingest([{ type: "event", frame: { ev: "message", n: last.n + 1, d } }]);
  })(${CHAT})`);

try {
  await isLive(bob);
  page.setDefaultTimeout(120_000);
  await page.goto(cluster.urls[0]);
  await page.getByRole("group", { name: "Account" }).getByRole("button", { name: "Create account" }).click();
  await page.getByLabel("Your name").fill("Ann");
  await page.getByLabel("User name").fill("ann");
  await page.getByLabel("Password", { exact: true }).fill("correct horse");
  await page.keyboard.press("Enter");
  await ready();
  /** @type {Record<string, number[]>} */
  const times = {};
  for (let run = 0; run < RUNS; run++) {
    await store(run ? UNREAD - (await unread()) : STORED);
    await page.goto(`${cluster.urls[0]}/chat/icon.svg`);
    const timeOf = await threadClock(page);
    const note = async (/** @type {string} */ name, /** @type {() => Promise<unknown>} */ step) =>
      (times[name] ??= []).push(await timeOf(step));
    await note("start", () => page.goto(cluster.urls[0]).then(ready));
    for (let count = 0; count < TEXTS; count++) await note("receive a text", receive);
    await note("open the chat", async () => {
      await page.evaluate(`document.dispatchEvent(new CustomEvent("open-talk", { detail: { conv: "${CONV}" } }))`);
      await eventually(async () => (await unread()) < UNREAD);
    });
  }
  const median = (/** @type {number[]} */ all) => Math.round(all.toSorted((a, b) => a - b)[all.length >> 1]);
  console.table(
    Object.entries(times).map(([step, all]) => ({ step, median: median(all), all: `${all.map(Math.round)}` })),
  );
} finally {
  await Promise.all([bob.close(), browser.close()]);
  await cluster.stop();
}
