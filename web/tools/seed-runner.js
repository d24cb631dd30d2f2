// Seed runner: runs the seeds of a tool side by side, in copies of that tool's process.
//
// A seed whose process crashes or hangs counts as wrong, and the next seed gets a new process.

import { fork } from "node:child_process";
import { basename } from "node:path";
import { Excuses } from "./excuses.js";

/** Each tab has its own copy of the code, and ends before optimising it pays. */
const V8_OPTIONS = [
  "--no-opt",
  "--always-sparkplug",
  "--no-flush-bytecode",
  "--single-threaded-gc",
  "--min-semi-space-size=64",
  "--max-semi-space-size=64",
];

/** Time after which a seed counts as hung, in seconds. A seed usually takes less than a minute. */
export const HUNG_AFTER = 600;

/**
 * @typedef {object} Verdict
 * @property {boolean} isRight
 * @property {Record<string, number>} [excused] Number of excuses by their kind.
 * @property {() => Promise<void>} [explain] Prints details that take long to find.
 */
/** @typedef {() => Promise<(seed: number) => Promise<Verdict>>} Prepare Returns the function that judges a seed. */
/**
 * @typedef {object} Plan
 * @property {number} from
 * @property {number} seeds
 * @property {number} jobs
 * @property {number} seconds Time after which no new seed begins. 0 sets no limit.
 * @property {string} options Options of the tool that decide what a seed does.
 * @property {number} [hungAfter] In seconds.
 */

/** Returns the seeds in order, until the time is up. @param {Pick<Plan, "from" | "seeds" | "seconds">} plan */
export function* seedsOf({ from, seeds, seconds }) {
  for (let seed = from; seed < from + seeds; seed++) {
    yield seed;
    if (seconds && process.uptime() >= seconds) return;
  }
}

/** Prints the command that repeats a wrong seed. @param {number} seed @param {string} options */
export function printRepeat(seed, options) {
  console.log(`repeat it with: node web/tools/${basename(process.argv[1])} --from ${seed} --seeds 1 ${options}`);
}

/** Kills a worker with the nodes that it has started. @param {number} pid */
function killGroup(pid) {
  try {
    process.kill(-pid, "SIGKILL");
  } catch (error) {
    if (Object(error).code !== "ESRCH") throw error;
  }
}

/** Runs the seeds that the parent sends. Each process has its own, because it records uncaught errors. @param {Plan} plan @param {Prepare} prepare */
async function work({ options }, prepare) {
  process.once("disconnect", () => killGroup(process.pid));
  const run = await prepare();
  process.on("message", async (seed) => {
    const { isRight, excused, explain } = await run(Number(seed));
    if (!isRight) printRepeat(Number(seed), options);
    await explain?.();
    process.stdout.write("", () => process.send?.({ isRight, excused }));
  });
  process.send?.({ isRight: true });
}

/** Copy of the tool's process, in a process group of its own. */
class Worker {
  #child = fork(process.argv[1], process.argv.slice(2), { execArgv: V8_OPTIONS, detached: true });
  /** Resolves with the cause of its end. @type {Promise<string>} */
  #ended = new Promise((resolve) =>
    this.#child.once("exit", (code, signal) => resolve(`its process has ended with ${signal ?? code}`)),
  );

  /** Returns the next verdict, or the reason why none has come. @param {number} seconds @returns {Promise<Verdict | string>} */
  answer(seconds) {
    /** @type {NodeJS.Timeout} */
    let timer;
    return new Promise((resolve) => {
      timer = setTimeout(resolve, seconds * 1_000, `its process has hung for ${seconds} s`);
      this.#child.once("message", resolve);
      void this.#ended.then(resolve);
    }).finally(() => clearTimeout(timer));
  }

  /** @param {number} seed @param {number} seconds */
  judge(seed, seconds) {
    this.#child.send(seed, () => {
      // The answer reports the end of the process.
    });
    return this.answer(seconds);
  }

  async stop() {
    killGroup(Number(this.#child.pid));
    await this.#ended;
  }
}

/** Returns a worker that is ready for seeds. Throws if the tool cannot start, which is no fault of a seed. */
async function startWorker() {
  const worker = new Worker();
  const answer = await worker.answer(HUNG_AFTER);
  if (typeof answer !== "string") return worker;
  await worker.stop();
  throw new Error(`the judge has not started: ${answer}`);
}

/**
 * Runs the seeds, prints the excuses and how many seeds have ended right, and sets the exit code.
 *
 * @param {string} name Plural for the runs. @param {Plan} plan @param {Prepare} prepare
 */
export async function runSeeds(name, plan, prepare) {
  if (process.send) return work(plan, prepare);
  const queue = seedsOf(plan);
  const excuses = new Excuses();
  let [ran, right] = [0, 0];
  const feed = async () => {
    /** @type {Worker | undefined} */
    let worker;
    for (const seed of queue) {
      worker ??= await startWorker();
      const verdict = await worker.judge(seed, plan.hungAfter ?? HUNG_AFTER);
      ran++;
      if (typeof verdict === "string") {
        console.log(`seed ${seed}: WRONG: ${verdict}`);
        printRepeat(seed, plan.options);
        await worker.stop();
        worker = undefined;
      } else {
        right += Number(verdict.isRight);
        excuses.add(verdict.excused);
      }
    }
    await worker?.stop();
  };
  process.exitCode = 1;
  await Promise.all(Array.from({ length: plan.jobs }, feed));
  console.log(`${excuses}\n${right} of ${ran} ${name} ended right`);
  process.exitCode = right === ran ? 0 : 1;
}
