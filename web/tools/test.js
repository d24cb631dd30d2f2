// Test runner: runs each test file once in its own process, and fails if any file fails.
//
//   node tools/test.js [--exclude FILE]… [--test-name-pattern PATTERN]… [FILE]…

import { existsSync } from "node:fs";
import { relative, resolve } from "node:path";
import { parseArgs } from "node:util";
import { recordTimes, runJobs, skippedIn } from "./job-queue.js";
import { canMeasure } from "./processor-time.js";
import { findFiles, jobOf, WEB } from "./test-files.js";

/** Returns the path of an argument relative to `web`. Ends the run if the file is missing. @param {string} given */
function locate(given) {
  const path = resolve(WEB, given);
  if (existsSync(path)) return relative(WEB, path);
  console.error(`${given} does not exist: name test files relative to ${WEB}`);
  return process.exit(2);
}

/** Prints the times, the skipped tests and the failed files. @param {import("./job-queue.js").Result[]} results */
function printSummary(results) {
  console.log(`\n== wall and processor seconds of each file${canMeasure ? "" : "; the second column needs `tini`"}`);
  for (const { job, seconds, processorSeconds } of results.toSorted((a, b) => b.seconds - a.seconds)) {
    const times = [seconds, processorSeconds].map((time) => (Number.isNaN(time) ? "-" : time.toFixed(1)).padStart(7));
    console.log(`${times.join(" ")}  ${job.name}`);
  }
  for (const line of skippedIn(results)) console.log(line);
  const failed = results.filter(({ isPassed }) => !isPassed);
  for (const { job } of failed) console.log(`FAILED ${job.name}`);
  console.log(
    `${results.length - failed.length} of ${results.length} files passed in ${Math.round(process.uptime())} s`,
  );
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { exclude: { type: "string", multiple: true }, "test-name-pattern": { type: "string", multiple: true } },
});
const excluded = (values.exclude ?? []).map((given) => relative(WEB, resolve(WEB, given)));
const files = (positionals.length ? positionals.map(locate) : findFiles()).filter((file) => !excluded.includes(file));
const options = (values["test-name-pattern"] ?? []).map((pattern) => `--test-name-pattern=${pattern}`);
const results = await runJobs(files.map((file) => jobOf(file, options)));
if (positionals.length === 0 && options.length === 0) recordTimes(results);
printSummary(results);
process.exitCode = results.every(({ isPassed }) => isPassed) ? 0 : 1;
