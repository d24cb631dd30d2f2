// Tests of `.ci/search`: its schedule, how it reads the judges, and its arguments. No judge runs.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { JUDGES, propertyTests, SEEDS_OF_A_TURN } from "../search/judges.js";
import { Schedule } from "../search/schedule.js";
import { ROOT } from "../test-build.js";

const judgeNamed = (name) => JUDGES.find((judge) => judge.name === name);

/** Returns the summary after one turn of a judge with each result. */
function after(name, ...results) {
  const schedule = new Schedule([judgeNamed(name)], 600, 7);
  for (const [end, output] of results) {
    const { judge, ...turn } = schedule.next(600);
    schedule.record(judge, { ...turn, folder: "kept" }, { end, output, seconds: 10 });
  }
  return schedule;
}

test("each judge gets its share of the time and seeds of its own, and the last turn ends in time", () => {
  for (const minutes of [10, 60, 600]) {
    const schedule = new Schedule(JUDGES, minutes * 60, 7);
    const [seconds, seeds] = [new Map(), []];
    let left = minutes * 60;
    for (let turn; (turn = schedule.next(left));) {
      const took = turn.seconds + turn.judge.overrun;
      schedule.record(turn.judge, turn, { end: "passed", output: "", seconds: took });
      seconds.set(turn.judge, (seconds.get(turn.judge) ?? 0) + took);
      seeds.push(turn.from);
      left -= took;
    }
    assert.ok(left >= 0 && left < 10, `${left} s are left`);
    for (const judge of JUDGES) assert.ok(seconds.get(judge) >= (minutes * 60) / JUDGES.length / 2, judge.name);
    assert.ok(seeds.every((from, index) => from === 7 + index * SEEDS_OF_A_TURN));
  }
});

test("the kinds of chaos runs take turns", () => {
  const [schedule, kinds] = [new Schedule([judgeNamed("chaos")], 3_600 / JUDGES.length, 7), new Set()];
  for (let turn = 0; turn < 5; turn++)
    kinds.add(/--users.*--data/.exec(judgeNamed("chaos").command(schedule.next(600)))[0]);
  assert.equal(kinds.size, 5);
});

test("the summary adds up seeds and excuses, and has the judge's command for each wrong seed", () => {
  const schedule = after(
    "walks",
    ["passed", "3 of 3 walks of 100 steps ended right\nexcused: sent before a restore 4, old tab 1"],
    ["failed", "repeat it with: walk 8\n1 of 2 walks of 100 steps ended right\nexcused: old tab 2"],
    ["cut", "repeat it with: walk 9"],
  );
  assert.deepEqual(schedule.summary().split("\n"), [
    "walks       5 seeds in 30 s, 2 failed; excused: sent before a restore 4, old tab 3",
    "the last turn was cut off: see kept/log",
    "FAILED walks: walk 8",
    "FAILED walks: walk 9",
  ]);
  assert.ok(schedule.hasFailed);
});

test("a judge that crashes has failed, and one that the end of the search cuts off has not", () => {
  const passed = ["passed", "9 seeds without a broken promise\nexcused: nothing"];
  assert.match(after("simulation", ["failed", "Segmentation fault"]).summary(), /FAILED simulation: .*--from 7 /);
  assert.ok(!after("simulation", passed, ["cut", ""]).hasFailed);
  assert.ok(after("simulation", passed, ["cut", "seed 8 has failed: looking for the faults that it needs"]).hasFailed);
  assert.ok(after("properties", ["cut", "test result: ok. 2 passed\ntest a::c ... FAILED"]).hasFailed);
  assert.ok(after("simulation", ["cut", ""]).hasFailed, "a search without any seed shows nothing");
});

test("the property tests are found by their parameters, and a failure names its test and its seed", () => {
  assert.ok(propertyTests().length > 60);
  const summary = after("properties", ["failed", "test a::b ... ok\ntest a::c ... FAILED"]).summary();
  assert.match(summary, /FAILED properties: ROOKERY_ALL_CASES=1 PROPTEST_RNG_SEED=7 cargo test --workspace -- a::c$/);
});

test("wrong arguments are refused before the build", () => {
  for (const [words, reason] of [
    [[], /MINUTES must be/],
    [["ten"], /not ten/],
    [["10", "walk"], /no judge is named walk\n.*The judges are simulation/s],
    [["10", "--from", "x"], /--from must be/],
  ]) {
    const { status, stderr } = spawnSync(".ci/search", words, { cwd: ROOT, encoding: "utf8" });
    assert.equal(status, 2);
    assert.match(stderr, reason);
  }
});
