// Cost table: the times at the end of `.ci/run`.

/** @import { Result } from "./job-queue.js" */

/** Number of tests in the list of the dearest. */
const DEAREST = 10;

/** Formats seconds for a column. A job that was stopped has no processor time. @param {number} seconds */
const cell = (seconds) => (Number.isNaN(seconds) ? "-" : seconds.toFixed(0)).padStart(8);

/** @param {Result[]} results @param {"seconds" | "processorSeconds"} field */
const sum = (results, field) => results.reduce((total, result) => total + (result[field] || 0), 0);

/**
 * Returns a row for each step, one for all web tests, and one for the whole run.
 *
 * @param {Result[]} steps @param {Result[]} web Files of the web tests. @param {number} seconds Wall time of the run.
 */
export function costTable(steps, web, seconds) {
  /** @param {string} name @param {Result[]} results */
  const row = (name, results, wall = sum(results, "seconds")) =>
    name.padEnd(28) +
    (results.every(({ isPassed }) => isPassed) ? "ok" : "FAILED").padEnd(6) +
    cell(wall) +
    cell(sum(results, "processorSeconds"));
  return [
    `${"step".padEnd(28)}result  wall s   CPU s`,
    ...steps.map((result) => row(result.job.name, [result])),
    row(`web tests: ${web.length} files`, web),
    row("all, side by side", [...steps, ...web], seconds),
  ].join("\n");
}

/**
 * Returns the files of web tests and the single Rust tests with the most processor time.
 *
 * @param {Result[]} web @param {string} rustCosts Seconds and name of a Rust test on each line.
 */
export function dearestTests(web, rustCosts) {
  const tests = [
    ...web.map(({ job, processorSeconds }) => ({ name: `web/${job.name}`, seconds: processorSeconds || 0 })),
    ...[...rustCosts.matchAll(/^(\S+) (.*)$/gm)].map(([, seconds, name]) => ({ name, seconds: Number(seconds) })),
  ];
  const dearest = tests.sort((a, b) => b.seconds - a.seconds).slice(0, DEAREST);
  return ["   CPU s  dearest tests", ...dearest.map(({ name, seconds }) => `${cell(seconds)}  ${name}`)].join("\n");
}
