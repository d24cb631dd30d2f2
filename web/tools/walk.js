// Runs seeded walks of devices, and prints the story of each one that ends wrong.
//
//   node tools/walk.js [--from SEED] [--seeds COUNT] [--steps COUNT] [--jobs COUNT] [--shrink SECONDS]

import { parseArgs } from "node:util";
import { runSeeds } from "./seed-runner.js";

const numbers = { from: "1", seeds: "20", steps: "100", jobs: "3", shrink: "0" };
const { values } = parseArgs({
  options: Object.fromEntries(
    Object.entries(numbers).map(([name, value]) => [name, { type: "string", default: value }]),
  ),
});
const [from, seeds, steps, jobs, shrinkFor] = Object.keys(numbers).map((name) => Number(values[name]));
if (![from, seeds, steps, jobs, shrinkFor].every((number) => Number.isSafeInteger(number) && number >= 0) || !jobs) {
  console.error("each option needs a whole number, and --jobs at least 1");
  process.exit(2);
}

await runSeeds(`walks of ${steps} steps`, { from, seeds, jobs }, async () => {
  // The walk is test code, whose types are not checked.
  const load = (/** @type {string} */ name) => import(`../tests/walk/${name}.js`);
  const [{ allClients, reportOf, shrink, walk }, { stepsOf }] = await Promise.all([load("walk"), load("steps")]);
  const clients = await allClients();
  return async (seed) => {
    const started = Date.now();
    const all = stepsOf(seed, steps);
    const result = await walk(clients, all);
    const kinds = [...new Set(result.faults.map((/** @type {{ kind: string }} */ { kind }) => kind))];
    const shortest = { ...result, ...(kinds.length && (await shrink(clients, all, kinds[0], shrinkFor))) };
    const verdict = kinds.length ? `WRONG: ${kinds.join(", ")}\n${reportOf(shortest)}` : "right";
    console.log(
      `seed ${seed}, ${result.compared} messages, ${Math.round((Date.now() - started) / 1_000)} s: ${verdict}`,
    );
    return !kinds.length;
  };
});
