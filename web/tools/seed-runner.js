// Seed runner: runs the seeds of a tool side by side, in copies of that tool's process.

import { fork } from "node:child_process";
import { once } from "node:events";

/** Each tab has its own copy of the code, and ends before optimising it pays. */
const V8_OPTIONS = [
  "--no-opt",
  "--always-sparkplug",
  "--no-flush-bytecode",
  "--single-threaded-gc",
  "--min-semi-space-size=64",
  "--max-semi-space-size=64",
];

/** @typedef {() => Promise<(seed: number) => Promise<boolean>>} Prepare Returns the function that tells whether a seed ends right. */

/** Runs the seeds that the parent sends. Each process has its own, because it records uncaught errors. @param {Prepare} prepare */
async function work(prepare) {
  const run = await prepare();
  process.on("message", async (seed) => process.send?.(await run(Number(seed))));
  process.once("disconnect", () => process.exit());
  process.send?.(true);
}

/**
 * Runs all seeds, prints how many have ended right, and sets the exit code.
 *
 * @param {string} name Plural for the runs. @param {{ from: number, seeds: number, jobs: number }} counts @param {Prepare} prepare
 */
export async function runSeeds(name, { from, seeds, jobs }, prepare) {
  if (process.send) return work(prepare);
  const queue = Array.from({ length: seeds }, (_, index) => from + index).values();
  let right = 0;
  const feed = async () => {
    const child = fork(process.argv[1], process.argv.slice(2), { execArgv: V8_OPTIONS });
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
  console.log(`${right} of ${seeds} ${name} ended right`);
  process.exitCode = right === seeds ? 0 : 1;
}
