// All checks: the steps of `.ci/run`, which starts this script in its checkout. Builds first. Then the lints, the Rust
// tests and the web tests share one queue. The output of each job is also in `target/ci`, while it runs.

import { execFileSync } from "node:child_process";
import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { costTable, dearestTests } from "./cost-table.js";
import { recordTimes, runJobs, skippedIn, SLOTS } from "./job-queue.js";
import { ROOT, TARGET, TEST_BUILD, TEST_ENVIRONMENT } from "./test-build.js";
import { findFiles, jobOf } from "./test-files.js";

/** @import { Job, Result } from "./job-queue.js" */

const LOGS = join(TARGET, "ci");
/** File in which the test kit notes the processor time of each Rust test. */
const RUST_COSTS = join(LOGS, "rust-costs");

/** Slots of a job of cargo. Two such jobs never run together, because they would wait for each other's lock. */
const CARGO_SLOTS = 2;

/** Web tests that `.ci/nightly` runs: the planted bugs of the walks and absences, and three machines. */
const NIGHTLY_FILES = /^tests\/((walk|absences)\/judge|servers\/three-machines)\.test\.js$/;

/** Targets of the second tier, such as `--test disks`. The alias `long-tests` lists them. */
const LONG_TARGETS = [...read(".cargo/config.toml").matchAll(/"(--test|--bin)", "(\w+)"/g)].map(
  ([, kind, name]) => `${kind} ${name}`,
);

/** @param {string} path Path from the root of the project. */
function read(path) {
  return readFileSync(join(ROOT, path), "utf8");
}

/** Returns a job that runs a line of the shell. @param {string} name @param {string} line @returns {Job} */
const step = (name, line) => ({ name, command: ["bash", "-c", line], folder: ROOT, slots: 1 });

/** @type {typeof step} */
const cargoStep = (name, line) => ({ ...step(name, line), slots: CARGO_SLOTS });

/**
 * Returns the job for one program of the second tier. Cargo compiles some libraries and `actors` again for another
 * choice of targets. So each job names the whole tier, and its runner starts only one program.
 *
 * @param {string} target
 */
function longTests(target) {
  const name = target.split(" ")[1];
  const runner = ["sh", "-c", `case "$0" in */deps/${name}-*) exec "$0" "$@" ;; esac`];
  const setting = `target.'cfg(all())'.runner = ${JSON.stringify(runner)}`;
  const command = ["cargo", "long-tests", "--locked", "--config", setting];
  // Chaos loads the machine by itself.
  return { name: `Rust tests: ${name}`, command, folder: ROOT, slots: name === "chaos" ? SLOTS : CARGO_SLOTS };
}

const BUILDS = [step("install tools", ".ci/install tools"), cargoStep("test build", TEST_BUILD)];

/** `--all-targets` leaves out the targets with `test = false`, and overrides their names. */
const CLIPPY = ["--all-targets", LONG_TARGETS.filter((target) => target.startsWith("--test")).join(" ")].map(
  (targets) => `cargo clippy --workspace --locked --features rookery-client/encryption ${targets} -- -D warnings`,
);

const CHECKS = [
  cargoStep("Rust tests", "cargo test --workspace --locked --no-fail-fast"),
  ...LONG_TARGETS.map(longTests),
  cargoStep("clippy", CLIPPY.join(" && ")),
  step("rustfmt", "cargo fmt --all --check"),
  step("Prettier", "npm --prefix web run format:check"),
  step("tsc", "npm --prefix web run types"),
  step("ESLint", "npm --prefix web run lint"),
  step("oldest browsers", "npm --prefix web run browsers"),
];

/** Runs jobs, each with a log file. @param {Job[]} jobs */
function runLogged(jobs) {
  const logOf = (/** @type {Job} */ { name }) => join(LOGS, `${name.replace(/[^\w.]+/g, "-")}.log`);
  return runJobs(jobs.map((job) => ({ ...job, onOutput: (text) => appendFileSync(logOf(job), text) })));
}

/** Prints the skipped tests. Returns those that `.ci/skips` does not permit. @param {Result[]} results */
function checkSkips(results) {
  const allowed = read(".ci/skips").match(/^[^#\n].*/gm) ?? [];
  const skipped = [...new Set(skippedIn(results))];
  console.log(`\n== skipped tests\n${skipped.join("\n") || "none"}`);
  return skipped.filter((line) => !allowed.some((name) => line.startsWith(`SKIPPED ${name}: `)));
}

/** Repeats the reason of a failure, because a CI service may keep only the end of the output. @param {Result} result */
function printFailure({ job, output }) {
  const lines = output.split("\n").filter(Boolean);
  const first = lines.findIndex((line) => /^✖ failing tests:| panicked at |^error/.test(line));
  const reason = first < 0 ? lines.slice(-10) : lines.slice(first, first + 10);
  console.log([`\nFAILED ${job.name}`, ...reason.map((line) => line.slice(0, 400))].join("\n"));
}

const havePassed = (/** @type {Result[]} */ results) => results.every(({ isPassed }) => isPassed);

rmSync(LOGS, { recursive: true, force: true });
mkdirSync(LOGS, { recursive: true });
writeFileSync(RUST_COSTS, "");
Object.assign(process.env, TEST_ENVIRONMENT, { ROOKERY_COSTS: RUST_COSTS });

const results = await runLogged(BUILDS);
if (havePassed(results)) results.push(...(await runLogged([step("previous release", ".ci/build-previous")])));
const files = findFiles().filter((file) => !NIGHTLY_FILES.test(file));
if (havePassed(results)) {
  process.env.ROOKERY_PREVIOUS = execFileSync(join(ROOT, ".ci/build-previous"), { encoding: "utf8" }).trim();
  results.push(...(await runLogged([...CHECKS, ...files.map((file) => jobOf(file))])));
  recordTimes(results);
}

const forbidden = checkSkips(results);
const web = results.filter(({ job }) => files.includes(job.name));
const steps = results.filter((result) => !web.includes(result));
console.log(`\n${dearestTests(web, readFileSync(RUST_COSTS, "utf8"))}\n\n${costTable(steps, web, process.uptime())}`);
const failed = results.filter(({ isPassed }) => !isPassed);
failed.forEach(printFailure);
for (const line of forbidden) console.log(`\nFAILED, because .ci/skips does not permit it: ${line}`);
console.log(`\njobs: ${results.length - failed.length} passed, ${failed.length} failed`);
if (failed.length + forbidden.length > 0) process.exitCode = 1;
