// Job queue: runs commands side by side, each once. Large jobs start first, and among equal ones the longest, so that
// all end at about the same time.

import { spawn } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { measured, secondsOf } from "./processor-time.js";

/**
 * @typedef {object} Job
 * @property {string} name
 * @property {string[]} command
 * @property {string} folder Working directory.
 * @property {number} slots Share of the machine, 1 to `SLOTS`.
 * @property {number} [timeoutMs] Time after which the job is stopped.
 * @property {(text: string) => void} [onOutput] Gets the output while the job runs.
 */
/** @typedef {{ job: Job, isPassed: boolean, seconds: number, processorSeconds: number, output: string }} Result */

/** Slots of the machine. A file of web tests takes one, and waits for a third of its time. */
export const SLOTS = 3;

/** Wall seconds of each job in its last passed run, by name. They decide only the order. */
const TIMES = new URL("../node_modules/.cache/job-times.json", import.meta.url);

/** @returns {Record<string, number>} */
function recordedTimes() {
  try {
    return JSON.parse(readFileSync(TIMES, "utf8"));
  } catch {
    // Without times, the jobs keep the order of the caller.
    return {};
  }
}

/** Records the times for the order of later runs. @param {Result[]} results */
export function recordTimes(results) {
  const passed = results.filter(({ isPassed }) => isPassed).map(({ job, seconds }) => [job.name, seconds]);
  mkdirSync(new URL(".", TIMES), { recursive: true });
  writeFileSync(TIMES, JSON.stringify({ ...recordedTimes(), ...Object.fromEntries(passed) }));
}

/** Runs one job, and prints its output in one piece when it ends. @param {Job} job @returns {Promise<Result>} */
async function runJob(job) {
  const started = performance.now();
  const [program, ...words] = measured(job.command);
  const child = spawn(program, words, {
    cwd: job.folder,
    stdio: ["ignore", "pipe", "pipe", "pipe"],
    timeout: job.timeoutMs,
    killSignal: "SIGKILL",
  });
  let [output, times] = ["", ""];
  for (const stream of [child.stdout, child.stderr])
    stream?.setEncoding("utf8").on("data", (text) => {
      output += text;
      job.onOutput?.(text);
    });
  child.stdio[3]?.on("data", (text) => (times += text));
  // A program that the job has left behind can hold the pipes open.
  child.once("exit", () => setTimeout(() => child.stdio.forEach((stream) => stream?.destroy()), 5_000).unref());
  /** @type {number | string} */
  const status = await new Promise((done) => {
    child.once("error", ({ message }) => done(message)).once("close", (code, signal) => done(code ?? `${signal}`));
  });
  const seconds = (performance.now() - started) / 1_000;
  if (child.killed)
    output += `\nstopped after ${seconds.toFixed(0)} s: the test after the last one shown probably hangs`;
  console.log(`\n== ${job.name}: ${status === 0 ? "passed" : `FAILED with ${status}`}, ${seconds.toFixed(1)} s`);
  console.log(output.replace(/^SKIPPED .*\n/gm, "").trimEnd());
  return { job, isPassed: status === 0, seconds, processorSeconds: secondsOf(times), output };
}

/** Runs all jobs, also after a failure. @param {Job[]} jobs @returns {Promise<Result[]>} */
export async function runJobs(jobs) {
  const times = recordedTimes();
  // A job without a time can be the longest.
  const timeOf = (/** @type {Job} */ { name }) => times[name] ?? Number.MAX_VALUE;
  const waiting = jobs.toSorted((a, b) => b.slots - a.slots || timeOf(b) - timeOf(a));
  /** @type {Map<Job, Promise<Result>>} */
  const running = new Map();
  /** @type {Result[]} */
  const results = [];
  while (results.length < jobs.length) {
    const free = [...running.keys()].reduce((rest, { slots }) => rest - slots, SLOTS);
    const next = waiting.findIndex(({ slots }) => slots <= free);
    if (next >= 0) {
      const [job] = waiting.splice(next, 1);
      running.set(job, runJob(job));
    } else {
      const result = await Promise.race(running.values());
      running.delete(result.job);
      results.push(result);
    }
  }
  return results;
}

/** Returns the line `SKIPPED <test name>: <reason>` of each skipped test. @param {Result[]} results */
export const skippedIn = (results) => results.flatMap(({ output }) => output.match(/^SKIPPED .*/gm) ?? []);
