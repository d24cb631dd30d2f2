// Runs seeded walks of devices, and prints the story of each one that ends wrong.
//
//   node tools/walk.js [--from SEED] [--seeds COUNT] [--seconds SECONDS] [--steps COUNT] [--jobs COUNT] [--shrink SECONDS]

import { parseArgs } from "node:util";
import { HUNG_AFTER, runSeeds } from "./seed-runner.js";

const numbers = { from: "1", seeds: "20", seconds: "0", steps: "100", jobs: "3", shrink: "0" };
const { values } = parseArgs({
  options: Object.fromEntries(
    Object.entries(numbers).map(([name, value]) => [name, { type: "string", default: value }]),
  ),
});
const given = Object.keys(numbers).map((name) => Number(values[name]));
const [from, seeds, seconds, steps, jobs, shrinkFor] = given;
if (!given.every((number) => Number.isSafeInteger(number) && number >= 0) || !jobs) {
  console.error("each option needs a whole number, and --jobs at least 1");
  process.exit(2);
}

const plan = { from, seeds, seconds, jobs, options: `--steps ${steps}`, hungAfter: HUNG_AFTER + shrinkFor };
await runSeeds(`walks of ${steps} steps`, plan, async () => {
  // The walk is test code, whose types are not checked.
  const load = (/** @type {string} */ name) => import(`../tests/walk/${name}.js`);
  const [{ allClients, reportOf, shrink, walk }, { stepsOf }] = await Promise.all([load("walk"), load("steps")]);
  const clients = await allClients();
  return async (seed) => {
    const started = Date.now();
    const all = stepsOf(seed, steps);
    const result = await walk(clients, all, seed);
    const kinds = [...new Set(result.faults.map((/** @type {{ kind: string }} */ { kind }) => kind))];
    const verdict = kinds.length ? `WRONG: ${kinds.join(", ")}` : "right";
    console.log(
      `seed ${seed}, ${result.compared} messages, ${Math.round((Date.now() - started) / 1_000)} s: ${verdict}`,
    );
    const explain = async () =>
      console.log(reportOf({ ...result, ...(await shrink(clients, all, kinds[0], shrinkFor, seed)) }));
    return { isRight: !kinds.length, excused: result.excused, explain: kinds.length ? explain : undefined };
  };
});
