// Measures the processor time of the web chat's main thread with a short and a long history, in milliseconds:
// `node tools/history-speed.js [messages …]`.

import { setTimeout } from "node:timers/promises";
import { chromium } from "playwright-core";
import { isLive, open, PRODUCT, start } from "../client/tests/cluster.js";
import { oldMessages, randomText } from "../e2ee/tests/backup/history.js";
import { program, QUIET } from "../tests/support/chromium.js";
import { PAUSE, threadClock } from "./thread-clock.js";

/** @import { Page } from "playwright-core" */

const SIZES = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [500, 50_000];
/** Number of pins, of stars and of calls. Each part of the history has one of each. */
const PARTS = 20;
const RUNS = 3;
const WORDS = ["typing ", "stays ", "smooth "];
const CONV = "u:friend";
const CHAT = `document.querySelector("talk-list").chat`;

const cluster = await start(1, "", PRODUCT);
const browser = await chromium.launch({ executablePath: program, args: QUIET });

/** @param {Page} page */
const ready = (page) => page.locator("html[data-ready]").waitFor({ state: "attached" });

/** @param {string} user */
async function createAccount(user) {
  const account = open(cluster.urls[0], user);
  await isLive(account);
  await account.signOut();
}

/** Stores a history in which every fifth message has a reaction. @param {Page} page @param {number} size */
async function storeHistory(page, size) {
  for (let part = 0; part < PARTS; part++) {
    const texts = Array.from({ length: size / PARTS - 1 }, randomText);
    const changes = oldMessages(CONV, [...texts, { kind: "call", body: "{}" }]);
    const targets = changes.filter((_, i) => i % 5 === 0 && i < texts.length).map(({ row }) => Object(row));
    const notes = targets.map((row, i) => ({
      table: "notes",
      key: [CONV, row.mid, `${row.mid}0`],
      row: { ...row, mid: `${row.mid}0`, reply_to: row.mid, kind: i ? ".reaction" : ".pin", body: "👍" },
    }));
    await page.evaluate(`${CHAT}.data.commit(${JSON.stringify([...changes, ...notes])})`);
    await page.evaluate(`${CHAT}.talk("${CONV}").star(${JSON.stringify(targets[0])}, true)`);
  }
  await page.evaluate(`${CHAT}.talk("${CONV}").send("Hello")`);
}

/** Loads the page again, and returns the time of each step. @param {Page} page */
async function measure(page) {
  await page.goto(cluster.urls[0]);
  await ready(page);
  const timeOf = await threadClock(page);
  const show = (/** @type {string} */ event, /** @type {object} */ detail, /** @type {string} */ selector) =>
    timeOf(async () => {
      await page.evaluate(`document.dispatchEvent(new CustomEvent("${event}", ${JSON.stringify({ detail })}))`);
      await page.locator(selector).first().waitFor();
    });
  const type = async () => {
    await page.locator("compose-box textarea").fill("");
    const time = await timeOf(async () => {
      for (const word of WORDS) await page.keyboard.type(word, { delay: 50 }).then(() => setTimeout(PAUSE));
    });
    return time / WORDS.join("").length;
  };
  /** @type {Record<string, number>} */
  const times = { "open the chat": await show("open-talk", { conv: CONV }, "pin-bar button"), key: await type() };
  for (const name of ["starred", "calls"]) {
    times[`list: ${name}`] = await show("open-sheet", { name }, `${name}-sheet .found`);
    await page.keyboard.press("Escape");
  }
  while (await page.evaluate(`${CHAT}.talk("${CONV}").earlier(25_000)`));
  await page.requestGC();
  return { ...times, "key, all messages loaded": await type() };
}

try {
  await createAccount(CONV.slice(2));
  /** @type {Record<string, Record<number, number>>} */
  const medians = {};
  for (const size of SIZES) {
    await createAccount(`user${size}`);
    const page = await browser.newPage({ serviceWorkers: "block", locale: "en-GB", reducedMotion: "reduce" });
    page.setDefaultTimeout(120_000);
    await page.goto(cluster.urls[0]);
    await page.getByLabel("User name").fill(`user${size}`);
    await page.getByLabel("Password", { exact: true }).fill("correct horse");
    await page.keyboard.press("Enter");
    await ready(page);
    await storeHistory(page, size);
    /** @type {Record<string, number>[]} */
    const runs = [];
    while (runs.length < RUNS) runs.push(await measure(page));
    for (const step of Object.keys(runs[0])) {
      const sorted = runs.map((run) => run[step]).sort((a, b) => a - b);
      (medians[step] ??= {})[size] = Number(sorted[RUNS >> 1].toFixed(1));
    }
    await page.close();
  }
  console.table(medians);
} finally {
  await browser.close();
  await cluster.stop();
}
