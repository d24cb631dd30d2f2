// Seeded orders of a device's messages end right, even beside a tab of a release. `.ci/nightly orders` runs further seeds.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Excuses } from "../../tools/excuses.js";
import { present, released, reportOf, run, runCrashes, shrink } from "./order.js";
import { CHECKED_SEEDS, MIXED_SEEDS } from "./seeds.js";
import { stepsOf, withCall, withInstalls } from "./steps.js";

const now = await present();

/** Asserts that steps end right. Otherwise the message has the shortest story. Returns the excused differences. */
async function assertRight(libraries, steps, seed) {
  const { faults, excused } = await run(libraries, steps);
  const [fault] = faults;
  if (fault) assert.fail(`seed ${seed}\n${reportOf(await run(libraries, await shrink(libraries, steps, fault.kind)))}`);
  return excused;
}

test("the first orders end right, and so do all that have failed before", async (t) => {
  const excuses = new Excuses();
  for (const seed of CHECKED_SEEDS) excuses.add(await assertRight([now], stepsOf(seed), seed));
  t.diagnostic(`${excuses}`);
});

test("a deletion in a full storage is whole or absent after a crash at each of its writes", async () => {
  let crashes = 0;
  for (let seed = 1; crashes < 25; seed++) {
    for await (const { steps, faults, hasCrashed } of runCrashes([now], seed)) {
      if (faults.length) await assertRight([now], steps, seed);
      if (hasCrashed) crashes++;
    }
  }
});

const old = await released();
const skip = !old && "the clone lacks the last release";

test("the orders that have failed beside a tab of a release end right", { skip }, async () => {
  for (const seed of MIXED_SEEDS) await assertRight([now, old], stepsOf(seed), seed);
});

test(
  "a tab of the last release shares the database with a present one, and either can have the socket",
  { skip },
  async (t) => {
    const excuses = new Excuses();
    for (let seed = 1; seed <= 140; seed++) {
      const steps = stepsOf(seed);
      const first = steps.findIndex(({ action }) => action === "openTab");
      const withTwoTabs = steps.toSpliced(first + 1, 0, { ...steps[first], id: -1 });
      excuses.add(await assertRight(seed % 2 ? [now, old] : [old, now], withCall(withTwoTabs, seed), seed));
    }
    t.diagnostic(`${excuses}`);
  },
);

test("a rollback loses no message, and each upgrade has the right badges", { skip }, async () => {
  for (let seed = 1; seed <= 60; seed++) {
    const [first, ...later] = [
      [now, old],
      [now, old, now],
      [old, now],
    ][seed % 3];
    await assertRight([first], withInstalls(stepsOf(seed), later), seed);
  }
});
