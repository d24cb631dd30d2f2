// Processor time of the main thread of a page in Chromium.

import { setTimeout } from "node:timers/promises";

/** Pause before and after each step, in milliseconds. The page finishes its work meanwhile. */
export const PAUSE = 500;

/** Returns a function that runs a step, and resolves with its time in milliseconds. @param {import("playwright-core").Page} page */
export async function threadClock(page) {
  const session = await page.context().newCDPSession(page);
  await session.send("Performance.enable", { timeDomain: "threadTicks" });
  const now = async () => {
    await setTimeout(PAUSE);
    const { metrics } = await session.send("Performance.getMetrics");
    return (metrics.find(({ name }) => name === "ThreadTime")?.value ?? NaN) * 1_000;
  };
  return async (/** @type {() => Promise<unknown>} */ step) => {
    const before = await now();
    await step();
    return (await now()) - before;
  };
}
