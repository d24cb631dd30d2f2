// Runs seeded orders of a device's messages, and prints the shortest story for each kind of fault.
//
//   node tools/orders.js [--from SEED] [--seeds COUNT] [--seconds SECONDS] [--tabs present|released|mixed]
//
// With present tabs, every 50th order runs again for each write of a deletion in a full storage, and crashes after it.
// `released` runs the library of the last release, and `mixed` both libraries on one database. Add a failed seed to
// `tests/orders/seeds.js`. A new kind of step changes what each seed does, so also plant the bug in `judge.test.js`.

import { parseArgs } from "node:util";
import { Excuses } from "./excuses.js";
import { printRepeat, seedsOf } from "./seed-runner.js";

const { values } = parseArgs({
  options: {
    from: { type: "string", default: "1" },
    seeds: { type: "string", default: "1000" },
    seconds: { type: "string", default: "0" },
    tabs: { type: "string", default: "present" },
  },
});
const [from, seeds, seconds] = [values.from, values.seeds, values.seconds].map(Number);
if (![from, seeds, seconds].every(Number.isSafeInteger) || !/^(present|released|mixed)$/.test(values.tabs ?? "")) {
  console.error("--from, --seeds and --seconds need a whole number, and --tabs one of present, released and mixed");
  process.exit(2);
}

// The judge is test code, whose types are not checked.
const load = (/** @type {string} */ name) => import(`../tests/orders/${name}.js`);
const [{ present, released, reportOf, run, runCrashes, shrink }, order] = await Promise.all([
  load("order"),
  load("steps"),
]);
const stepsOf = (/** @type {number} */ seed) =>
  values.tabs === "mixed" ? order.withCall(order.stepsOf(seed), seed) : order.stepsOf(seed);
const libraries = [
  ...(values.tabs === "released" ? [] : [await present()]),
  ...(values.tabs === "present" ? [] : [await released()]),
];
if (libraries.includes(undefined)) {
  console.error("this clone lacks the last release: run `git fetch --unshallow`");
  process.exit(2);
}

/** Seeds by their kind of fault, with the steps of the first. @type {Map<string, { seeds: number[], steps: unknown }>} */
const wrong = new Map();
const started = performance.now();
const excuses = new Excuses();
let ran = 0;
for (const seed of seedsOf({ from, seeds, seconds })) {
  /** @type {{ steps: unknown, faults: { kind: string }[], excused: Record<string, number> }[]} */
  const results = [{ steps: stepsOf(seed), ...(await run(libraries, stepsOf(seed))) }];
  if (values.tabs === "present" && seed % 50 === 0)
    for await (const result of runCrashes(libraries, seed)) results.push(result);
  ran++;
  excuses.add(results[0].excused);
  if (results.some(({ faults }) => faults.length)) printRepeat(seed, `--tabs ${values.tabs}`);
  for (const { steps, faults } of results) {
    for (const { kind } of faults) {
      const found = wrong.get(kind) ?? { seeds: [], steps };
      wrong.set(kind, { ...found, seeds: [...new Set([...found.seeds, seed])] });
    }
  }
}
const took = Math.round((performance.now() - started) / 1_000);
for (const [kind, { seeds: all, steps: first }] of wrong) {
  const steps = await shrink(libraries, first, kind);
  console.log(
    `== ${kind}: ${all.length} orders, with the seeds ${all.slice(0, 5).join(", ")}\n${reportOf(await run(libraries, steps))}\n`,
  );
}
const failed = new Set([...wrong.values()].flatMap((each) => each.seeds));
console.log(`${excuses}\n${ran - failed.size} of ${ran} orders ended right, in ${took} s`);
if (wrong.size) process.exit(1);
