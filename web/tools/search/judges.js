// Judges: for each seeded judge, the command of one turn, and how to read its output.

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../test-build.js";

/**
 * @typedef {object} Turn
 * @property {number} from First seed. The turn can use `SEEDS_OF_A_TURN`.
 * @property {number} number Number of earlier turns of its judge.
 * @property {number} seconds Time after which the judge should begin no new seed.
 * @property {string} folder Place for its files, which stay after a failure.
 */

/**
 * @typedef {object} Judge
 * @property {string} name
 * @property {number} overrun Seconds that a turn usually needs beyond its time, to start and to finish its last seed.
 * @property {(turn: Turn) => string} command Line of the shell.
 * @property {(output: string) => number} count Returns the number of seeds that a turn has judged.
 * @property {(turn: Turn, output: string) => string} [repeat] Returns the command that repeats a failed turn, if the judge
 *   prints none. The default is the whole turn.
 * @property {RegExp} [failure] Matches the output as soon as the turn has failed, if the judge goes on after that.
 */

export const SEEDS_OF_A_TURN = 100_000;

/** Time for one storage fault and its repair, in seconds. */
const FLIP_SECONDS = 5;

/** Returns the time of the faults in a chaos run. It is a part of a long turn, so that all kinds get one. @param {number} seconds */
const chaosMinutes = (seconds) => (Math.min(seconds, Math.max(60, seconds / 4)) / 60).toFixed(1);

/** Options of the chaos runs, which take turns. The loads suit a debug build on two cores. */
const CHAOS_RUNS = [
  "--users 40 --rate 50 --group-size 50",
  "--users 24 --rate 20 --faults overload",
  "--users 8 --rate 8 --encrypted",
  "--users 24 --rate 20 --faults rot,bad_sector,read_error,small_disk,small_disk_damage",
  "--users 24 --rate 20 --nodes 5",
];

/** @param {RegExp} pattern @returns {Judge["count"]} */
const numberIn = (pattern) => (output) => Number(pattern.exec(output)?.[1] ?? 0);

/** @param {Turn} turn */
const seedOptions = ({ from, seconds }) => `--from ${from} --seeds ${SEEDS_OF_A_TURN} --seconds ${seconds}`;

/** Returns the names of the Rust property tests. In `proptest!`, they have parameters. A file with its own runner has no others. */
export function propertyTests() {
  const search = ["grep", "-lE", "proptest!|TestRunner::new", "--", "*.rs"];
  const files = execFileSync("git", search, { cwd: ROOT, encoding: "utf8" }).match(/.+/g) ?? [];
  return files.flatMap((file) => {
    const text = readFileSync(join(ROOT, file), "utf8");
    const tests = [...text.matchAll(/#\[test\]\s+fn (\w+)\((\))?/g)];
    return tests.filter(([, , isEmpty]) => !isEmpty || text.includes("TestRunner::new")).map(([, name]) => name);
  });
}

/** Returns a judge that is a tool in `web/tools`. @param {string} name @param {string} tool @param {number} overrun @returns {Judge} */
const webJudge = (name, tool, overrun) => ({
  name,
  overrun,
  command: (turn) => `node web/tools/${tool}.js ${seedOptions(turn)}`,
  count: numberIn(/^\d+ of (\d+) .*ended right/m),
});

/** @type {Judge[]} */
export const JUDGES = [
  {
    name: "simulation",
    overrun: 10,
    command: (turn) => `target/debug/simulate ${seedOptions(turn)}`,
    count: numberIn(/^(\d+) seeds without a broken promise/m),
    failure: /^seed \d+ has failed/m,
  },
  {
    name: "chaos",
    overrun: 60,
    command: ({ from, number, seconds, folder }) =>
      `target/debug/chaos --rookery target/debug/rookery --seed ${from} --minutes ${chaosMinutes(seconds)} ` +
      `${CHAOS_RUNS[(from + number) % CHAOS_RUNS.length]} --data ${folder}/data --report ${folder}/chaos.md`,
    count: (output) => Number(/ anomal(y|ies) in /.test(output)),
    repeat: (_, output) => /^cargo run .*/m.exec(output)?.[0].replace(/ --rookery '.*'/, "") ?? "",
  },
  {
    name: "flips",
    overrun: 10,
    command: ({ from, seconds }) =>
      `ROOKERY_SEED=${from} ROOKERY_SEEDS=${Math.ceil(seconds / FLIP_SECONDS)} cargo long-tests random_flips -- --nocapture`,
    count: (output) => output.match(/\bseed \d+/g)?.length ?? 0,
  },
  {
    name: "properties",
    overrun: 60,
    // A stored failure would come back in later runs of `.ci/run`.
    command: ({ from }) =>
      `PROPTEST_RNG_SEED=${from} PROPTEST_DISABLE_FAILURE_PERSISTENCE=1 ` +
      `cargo test --workspace --tests --no-fail-fast -- ${propertyTests().join(" ")}`,
    count: (output) => Number(/^test result: \w+\. [1-9]/m.test(output)),
    failure: /\.\.\. FAILED$/m,
    repeat: ({ from }, output) => {
      const failed = [...output.matchAll(/^test (\S+) \.\.\. FAILED/gm)].map(([, name]) => name);
      return failed.length
        ? `ROOKERY_ALL_CASES=1 PROPTEST_RNG_SEED=${from} cargo test --workspace -- ${failed.join(" ")}`
        : "";
    },
  },
  webJudge("orders", "orders", 5),
  webJudge("walks", "walk", 45),
  webJudge("absences", "absences", 90),
  webJudge("pushes", "pushes", 10),
];
