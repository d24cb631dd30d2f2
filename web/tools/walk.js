// Runs seeded walks of devices, and prints the story of each one that ends wrong.
//
//   node tools/walk.js [--from SEED] [--seeds COUNT] [--steps COUNT] [--jobs COUNT] [--shrink SECONDS]

import { fork } from "node:child_process";
import { once } from "node:events";
import { parseArgs } from "node:util";

/** Each tab has its own copy of the code, and ends before optimising it pays. */
const V8_OPTIONS = [
  "--no-opt",
  "--always-sparkplug",
  "--no-flush-bytecode",
  "--single-threaded-gc",
  "--min-semi-space-size=64",
  "--max-semi-space-size=64",
];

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

/** Walks the seeds that the parent sends. Each process has its own, because it records uncaught errors. */
async function work() {
  // The walk is test code, whose types are not checked.
  const load = (/** @type {string} */ name) => import(`../tests/walk/${name}.js`);
  const [{ allClients, reportOf, shrink, walk }, { stepsOf }] = await Promise.all([load("walk"), load("steps")]);
  const clients = await allClients();
  process.on("message", async (seed) => {
    const started = Date.now();
    const all = stepsOf(seed, steps);
    const result = await walk(clients, all);
    const kinds = [...new Set(result.faults.map((/** @type {{ kind: string }} */ { kind }) => kind))];
    const shortest = { ...result, ...(kinds.length && (await shrink(clients, all, kinds[0], shrinkFor))) };
    const verdict = kinds.length ? `WRONG: ${kinds.join(", ")}\n${reportOf(shortest)}` : "right";
    console.log(
      `seed ${seed}, ${result.compared} messages, ${Math.round((Date.now() - started) / 1_000)} s: ${verdict}`,
    );
    process.send?.(!kinds.length);
  });
  process.once("disconnect", () => process.exit());
  process.send?.(true);
}

async function distribute() {
  const queue = Array.from({ length: seeds }, (_, index) => from + index).values();
  let right = 0;
  const feed = async () => {
    const child = fork(new URL(import.meta.url), process.argv.slice(2), { execArgv: V8_OPTIONS });
    await once(child, "message");
    for (const seed of queue) {
      child.send(seed);
      const [isRight] = await once(child, "message");
      right += Number(isRight);
    }
    child.disconnect();
  };
  process.exitCode = 1;
  await Promise.all(Array.from({ length: Math.min(jobs, seeds) }, feed));
  console.log(`${right} of ${seeds} walks of ${steps} steps ended right`);
  process.exitCode = right === seeds ? 0 : 1;
}

await (process.send ? work() : distribute());
