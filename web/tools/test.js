// Test runner: runs each test file once in its own process, and fails if any file fails.
//
//   node tools/test.js [--exclude FILE]… [--test-name-pattern PATTERN]… [FILE]…

import { spawn } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { meterProcessorTime } from "./processor-time.js";

/** Result of one file. `skipped` has its `SKIPPED` lines. @typedef {{ file: string, isPassed: boolean, seconds: number, processorSeconds: number, skipped: string[] }} Result */

const web = fileURLToPath(new URL("../", import.meta.url));

/** Folders with tests, also in their subfolders. Those with a browser come first, because they take longest. */
const FOLDERS = ["tests", "e2ee/tests", "client/tests", "chat/tests", "npm/tests", "operator/tests", "tools/tests"];
/** Files that take longest, in this order. They start first, so that all processes end at about the same time. */
const LONGEST = [
  "servers/three-machines",
  "walk/walk",
  "encryption",
  "language",
  "accounts/invitations",
  "sign-on",
  "year",
  "stories",
  "everyday",
  "node-failures",
  "media",
  "hidden-tab",
  "attachments",
  "clear-text",
  "demo",
  "archive",
].map((name) => `tests/${name}.test.js`);
/** Files that run alone: calls encode video in real time, and uploads measure the memory of nodes. */
const ALONE = /(^|[/-])(calls?|uploads)[.-][^/]*$/;
/** Number of other files that run at the same time. Each one waits for a third of its time. */
const CONCURRENCY = 3;
/** Time after which the process of a file is stopped, in milliseconds. Longer than the timeout of any test. */
const FILE_TIMEOUT = 25 * 60_000;

/** Returns all test files, relative to `web`, the longest first. */
function findFiles() {
  const found = FOLDERS.flatMap((folder) =>
    readdirSync(join(web, folder), { recursive: true })
      .sort()
      .map((name) => `${folder}/${name}`),
  ).filter((file) => file.endsWith(".test.js"));
  return [...new Set([...LONGEST.filter((file) => found.includes(file)), ...found])];
}

/** Returns the path of an argument relative to `web`. Ends the run if the file is missing. @param {string} given */
function locate(given) {
  const path = resolve(web, given);
  if (existsSync(path)) return relative(web, path);
  console.error(`${given} does not exist: name test files relative to ${web}`);
  return process.exit(2);
}

/**
 * Runs one file, and prints its output in one piece when it ends.
 *
 * @param {string} file @param {string[]} options Further options of Node.js.
 * @returns {Promise<Result>}
 */
async function runFile(file, options) {
  const started = performance.now();
  const reporters = ["spec", new URL("skip-reporter.js", import.meta.url).href].flatMap((reporter) => [
    `--test-reporter=${reporter}`,
    "--test-reporter-destination=stdout",
  ]);
  const child = spawn(process.execPath, [...reporters, ...options, file], {
    cwd: web,
    stdio: ["ignore", "pipe", "pipe"],
    timeout: FILE_TIMEOUT,
    killSignal: "SIGKILL",
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding("utf8").on("data", (text) => {
      output += text;
    });
  const stopMeter = meterProcessorTime(child.pid);
  // A program that the file has left behind can hold the pipes open.
  child.once("exit", () =>
    setTimeout(() => [child.stdout, child.stderr].forEach((stream) => stream.destroy()), 5_000).unref(),
  );
  /** @type {number | string} */
  const status = await new Promise((done, fail) => {
    child.once("error", fail).once("close", (code, signal) => done(code ?? `${signal}`));
  });
  const seconds = (performance.now() - started) / 1_000;
  const lines = output.trimEnd().split("\n");
  const skipped = lines.filter((line) => line.startsWith("SKIPPED "));
  console.log(`\n== ${file}: ${status === 0 ? "passed" : `FAILED with ${status}`}, ${seconds.toFixed(1)} s`);
  console.log(lines.filter((line) => !skipped.includes(line)).join("\n"));
  return { file, isPassed: status === 0, seconds, processorSeconds: stopMeter(), skipped };
}

/** Runs files in their order, several at a time. @param {string[]} files @param {number} concurrency @param {string[]} options */
async function runFiles(files, concurrency, options) {
  /** @type {Result[]} */
  const results = [];
  const queue = files.values();
  await Promise.all(
    Array.from({ length: concurrency }, async () => {
      for (const file of queue) results.push(await runFile(file, options));
    }),
  );
  return results;
}

/** Prints the times, the skipped tests and the failed files. @param {Result[]} results */
function printSummary(results) {
  console.log("\n== wall and processor seconds of each file");
  for (const { file, seconds, processorSeconds } of results.toSorted((a, b) => b.seconds - a.seconds))
    console.log(`${seconds.toFixed(1).padStart(7)} ${processorSeconds.toFixed(1).padStart(7)}  ${file}`);
  for (const line of results.flatMap(({ skipped }) => skipped)) console.log(line);
  const failed = results.filter(({ isPassed }) => !isPassed);
  for (const { file } of failed) console.log(`FAILED ${file}`);
  console.log(
    `${results.length - failed.length} of ${results.length} files passed in ${Math.round(process.uptime())} s`,
  );
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { exclude: { type: "string", multiple: true }, "test-name-pattern": { type: "string", multiple: true } },
});
const excluded = (values.exclude ?? []).map((given) => relative(web, resolve(web, given)));
const files = (positionals.length ? positionals.map(locate) : findFiles()).filter((file) => !excluded.includes(file));
const options = (values["test-name-pattern"] ?? []).map((pattern) => `--test-name-pattern=${pattern}`);
const results = [
  ...(await runFiles(
    files.filter((file) => !ALONE.test(file)),
    CONCURRENCY,
    options,
  )),
  ...(await runFiles(
    files.filter((file) => ALONE.test(file)),
    1,
    options,
  )),
];
printSummary(results);
process.exitCode = results.every(({ isPassed }) => isPassed) ? 0 : 1;
