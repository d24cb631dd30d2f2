// Measures how long open pages wait when their machine falls silent: `node tools/silent-node.js [RUNS]`. Prints the seconds of
// a page that sends and of a page that only reads, as JSON. The part `half-dead` of the benchmark runs it.

import { setTimeout as sleep } from "node:timers/promises";
import { chromium } from "playwright-core";
import { PRODUCT, start } from "../client/tests/cluster.js";
import { QUIET, shell } from "../tests/support/chromium.js";

/** @import { Page } from "playwright-core" */

/** Interval of the heartbeat, in milliseconds. The runs begin at different moments of it. */
const HEARTBEAT = 5_000;

const runs = Number(process.argv[2] ?? 3);
const browser = await chromium.launch({ executablePath: shell, args: QUIET });

/** Opens the chat in a new profile, and creates an account. @param {string} url @param {string} user */
async function join(url, user) {
  const page = await (await browser.newContext({ locale: "en-GB" })).newPage();
  await page.goto(url);
  await page.getByRole("group", { name: "Account" }).getByRole("button", { name: "Create account" }).click();
  await page.getByLabel("Your name").fill(user);
  await page.getByLabel("User name").fill(user);
  await page.getByLabel("Password", { exact: true }).fill("correct horse");
  await page.keyboard.press("Enter");
  await page.locator("html[data-ready]").waitFor({ state: "attached" });
  return page;
}

/** Sends a text, and waits for its check mark. @param {Page} page @param {string} text */
async function say(page, text) {
  await page.getByRole("textbox", { name: "Message" }).fill(text);
  await page.keyboard.press("Enter");
  const message = page.getByRole("listitem").filter({ hasText: text });
  await message
    .getByRole("img", { name: /^(Sent|Delivered|Read)$/ })
    .last()
    .waitFor();
}

/** Returns the seconds until a page on the silent node has sent, and until another one there has read. @param {number} delay */
async function measure(delay) {
  const cluster = await start(3, "", PRODUCT);
  const [first = "", , last = ""] = cluster.urls;
  const silent = /** @type {number} */ ((await cluster.processes())[2]);
  try {
    const [ann, bob, cat] = await Promise.all([join(last, "ann"), join(first, "bob"), join(last, "cat")]);
    await ann.goto(`${last}/chat/#u:bob`);
    await bob.goto(`${first}/chat/#u:cat`);
    await cat.goto(`${last}/chat/#u:bob`);
    await Promise.all([say(ann, "Hello."), say(bob, "Good morning.")]);
    await cat.getByText("Good morning.").last().waitFor();
    await sleep(delay);
    process.kill(silent, "SIGSTOP");
    const began = performance.now();
    const ends = [say(ann, "Still here."), cat.getByText("Any news?").last().waitFor(), say(bob, "Any news?")];
    return await Promise.all(ends.map((end) => end.then(() => (performance.now() - began) / 1_000)));
  } finally {
    process.kill(silent, "SIGCONT");
    for (const context of browser.contexts()) await context.close();
    await cluster.stop();
  }
}

try {
  /** @type {number[][]} */
  const results = [];
  for (let run = 0; run < runs; run++) results.push(await measure(HEARTBEAT * (1 + run / runs)));
  console.log(JSON.stringify([0, 1].map((side) => results.map((result) => result[side]))));
} finally {
  await browser.close();
}
