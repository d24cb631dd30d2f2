// Search: the steps of `.ci/search`, which starts this script in its checkout. With `--check`, it only reads its arguments.

import { spawn, spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ROOT, TARGET, TEST_BUILD, TEST_ENVIRONMENT } from "../test-build.js";
import { JUDGES } from "./judges.js";
import { Schedule } from "./schedule.js";

/** @import { End } from "./schedule.js" */

/** Logs and data of the failed and cut turns of the last search. */
const RESULTS = join(TARGET, "search");
/** Range of a drawn first seed: above those of `.ci/run`, and within 31 bits for the generators of the web judges. */
const [FROM_MIN, FROM_MAX] = [1_000_000, 1_000_000_000];
/** Time beyond its own after which a turn counts as hung, in seconds. */
const HUNG_AFTER = 900;

/** Returns the checked arguments, or throws an error for the user. */
function readArguments() {
  const { values, positionals } = parseArgs({
    options: { from: { type: "string" }, check: { type: "boolean" } },
    allowPositionals: true,
  });
  const [time, ...names] = positionals;
  const [minutes, from] = [Number(time), Number(values.from ?? randomInt(FROM_MIN, FROM_MAX))];
  if (!(minutes >= 1 && minutes <= 1_440)) throw new Error(`MINUTES must be 1 to 1440, not ${time ?? "missing"}`);
  if (!Number.isInteger(from) || from < 0 || from > FROM_MAX) throw new Error(`--from must be 0 to ${FROM_MAX}`);
  const unknown = names.find((name) => !JUDGES.some((judge) => judge.name === name));
  if (unknown) throw new Error(`no judge is named ${unknown}`);
  const judges = JUDGES.filter(({ name }) => !names.length || names.includes(name));
  return { seconds: minutes * 60, from, judges, isCheck: values.check };
}

/** Runs a line of the shell, and kills it with all its nodes after some time. @param {string} line @param {string} log @param {number} seconds */
async function runFor(line, log, seconds) {
  const file = openSync(log, "w");
  const child = spawn("bash", ["-c", line], { cwd: ROOT, stdio: ["ignore", file, file], detached: true });
  const kill = () => spawnSync("bash", ["-c", `kill -KILL -- -${child.pid}`]);
  const timer = setTimeout(kill, seconds * 1_000);
  process.once("exit", kill);
  const started = performance.now();
  const [code] = await once(child, "exit");
  const took = (performance.now() - started) / 1_000;
  process.off("exit", kill);
  clearTimeout(timer);
  closeSync(file);
  kill();
  return { isPassed: code === 0, seconds: took, output: readFileSync(log, "utf8") };
}

/** Deletes a folder. A killed chaos run leaves its small disks mounted there. @param {string} folder */
function remove(folder) {
  const mounts = readFileSync("/proc/mounts", "utf8").matchAll(/^\S+ (\S+)/gm);
  for (const [, mount] of mounts) if (mount.startsWith(`${folder}/`)) spawnSync("umount", ["-l", mount]);
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
}

/** @param {Schedule} schedule @param {number} seconds */
async function search(schedule, seconds) {
  const end = performance.now() + seconds * 1_000;
  const secondsLeft = () => (end - performance.now()) / 1_000;
  for (let next; (next = schedule.next(secondsLeft()));) {
    const { judge, from } = next;
    const turn = { ...next, folder: join(RESULTS, `${judge.name}-${from}`) };
    mkdirSync(turn.folder, { recursive: true });
    console.log(`${judge.name}, from seed ${from}; ${Math.ceil(secondsLeft() / 60)} min left`);
    const limit = Math.min(turn.seconds + HUNG_AFTER, secondsLeft());
    const result = await runFor(judge.command(turn), join(turn.folder, "log"), limit);
    /** @type {End} */
    const failure = secondsLeft() > 0.5 ? "failed" : "cut";
    const repeats = schedule.record(judge, turn, { ...result, end: result.isPassed ? "passed" : failure });
    for (const command of repeats) console.log(`  FAILED; its log is in ${turn.folder}\n  repeat it with: ${command}`);
    if (result.isPassed) remove(turn.folder);
  }
}

let given;
try {
  given = readArguments();
} catch (error) {
  console.error(Object(error).message);
  process.exit(2);
}
if (given.isCheck) process.exit();

Object.assign(process.env, TEST_ENVIRONMENT, { CI: "true" });
const build = `.ci/install web && ${TEST_BUILD} && cargo build --workspace --locked --bin simulate --bin chaos`;
if (spawnSync("bash", ["-c", build], { cwd: ROOT, stdio: "inherit" }).status !== 0) process.exit(1);
remove(RESULTS);

const schedule = new Schedule(given.judges, given.seconds, given.from);
process.once("exit", () => console.log(`\n== search with --from ${given.from}\n${schedule.summary()}`));
for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));
await search(schedule, given.seconds);
process.exit(Number(schedule.hasFailed));
