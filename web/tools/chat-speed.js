// Measures the CPU time of the web chat's main thread for sending, receiving and opening a chat, in turns with the previous
// release: `ROOKERY_PREVIOUS=PROGRAM node tools/chat-speed.js [--rounds COUNT] [--reduced-motion]`.
// `.ci/build-previous` builds that program.

import { parseArgs } from "node:util";
import { chromium } from "playwright-core";
import { PRODUCT, start } from "../client/tests/cluster.js";
import { ChatScene, PHONE } from "../tests/support/chat-scene.js";
import { program, QUIET } from "../tests/support/chromium.js";
import { threadClock } from "./thread-clock.js";

/** Times of each step, in milliseconds. @typedef {Record<string, number[]>} Times */

const { values: flags } = parseArgs({
  options: { rounds: { type: "string", default: "5" }, "reduced-motion": { type: "boolean" } },
});
const ROUNDS = Number(flags.rounds);
const [SHORT, LONG] = [60, 470];
/** Measured texts in each direction, for each chat and round. */
const TEXTS = 3;

const previous = process.env.ROOKERY_PREVIOUS;
if (!previous) throw new Error("ROOKERY_PREVIOUS is not set; `.ci/build-previous` prints its value");
const clusters = { previous: await start(1, "", { previous, isDefault: true }), now: await start(1, "", PRODUCT) };
const browser = await chromium.launch({ executablePath: program, args: QUIET });

/** @param {number[]} values */
const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];

/** Measures each step with new accounts. @param {string} url @param {number} round @param {Times} times */
async function measure(url, round, times) {
  const reducedMotion = flags["reduced-motion"] ? "reduce" : "no-preference";
  const page = await browser.newPage({ ...PHONE, reducedMotion, serviceWorkers: "block", locale: "en-GB" });
  const scene = new ChatScene(page, url, `${round}`);
  try {
    await scene.signUp();
    const [short, long] = [await scene.addChat(SHORT), await scene.addChat(LONG)];
    await scene.fillList();
    const timeOf = await threadClock(page);
    const note = async (/** @type {string} */ name, /** @type {() => Promise<unknown>} */ step) =>
      (times[name] ??= []).push(await timeOf(step));
    const exchange = async (/** @type {typeof short} */ partner, /** @type {string} */ place) => {
      // The first texts load keys and compile code.
      await scene.exchange(partner);
      for (let count = 0; count < TEXTS; count++) {
        await scene.type();
        await note(`send, ${place}`, () => scene.send(partner));
        await note(`receive, ${place}`, () => scene.receive(partner));
      }
    };
    await note("open the first chat", () => scene.open(short));
    await exchange(short, `${SHORT} rows`);
    await scene.goBack();
    await note("open another chat", () => scene.open(long));
    await scene.scrollBack(LONG);
    await scene.scrollToEnd();
    await exchange(long, `after ${LONG} rows`);
  } finally {
    await scene.close();
    await page.close();
  }
}

try {
  /** @type {{ previous: Times, now: Times }} */
  const times = { previous: {}, now: {} };
  const names = /** @type {const} */ (["previous", "now"]);
  for (let round = 0; round < ROUNDS; round++)
    for (const name of round % 2 ? names.toReversed() : names)
      await measure(clusters[name].urls[0], round, times[name]);
  const rows = Object.keys(times.now).map((step) => {
    const [before, now] = names.map((name) => median(times[name][step]));
    const short = median(times.now[step.replace(`after ${LONG}`, `${SHORT}`)]);
    const ratios = { ratio: +(now / before).toFixed(2), [`to ${SHORT} rows`]: +(now / short).toFixed(2) };
    return [step, { "previous, ms": Math.round(before), "now, ms": Math.round(now), ...ratios }];
  });
  console.table(Object.fromEntries(rows));
} finally {
  await browser.close();
  for (const cluster of Object.values(clusters)) await cluster.stop();
}
