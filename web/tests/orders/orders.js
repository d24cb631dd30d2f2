// Test of many orders. Each file takes a part of the seeds, so that the parts run in parallel.

import assert from "node:assert/strict";
import { test } from "node:test";
import { present, reportOf, run, shrink } from "./order.js";
import { stepsOf } from "./steps.js";

/** Asserts that steps end right. Otherwise the message has the shortest story. */
export async function assertRight(libraries, steps, seed) {
  const [fault] = (await run(libraries, steps)).faults;
  if (fault) assert.fail(`seed ${seed}\n${reportOf(await run(libraries, await shrink(libraries, steps, fault.kind)))}`);
}

export function testSeeds(from, to) {
  test(`the orders ${from} to ${to} end right`, async () => {
    const libraries = [await present()];
    for (let seed = from; seed <= to; seed++) await assertRight(libraries, stepsOf(seed), seed);
  });
}
