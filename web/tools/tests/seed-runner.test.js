// Tests of the seed runner, with a judge whose seeds crash, hang, fail or take long.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

/** Runs a tool whose judge has this body. Returns its exit code and its lines. */
function runTool(t, plan, body) {
  const folder = mkdtempSync(join(tmpdir(), "rookery-seeds-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const tool = join(folder, "tool.mjs");
  const all = JSON.stringify({ from: 1, jobs: 1, seconds: 0, options: "--steps 7", ...plan });
  writeFileSync(
    tool,
    `import { runSeeds } from "${new URL("../seed-runner.js", import.meta.url)}";
    await runSeeds("runs", ${all}, async () => async (seed) => { ${body} });`,
  );
  const { status, stdout } = spawnSync(process.execPath, [tool], { encoding: "utf8" });
  return [status, ...stdout.trim().split("\n")];
}

const repeatOf = (seed) => `repeat it with: node web/tools/tool.mjs --from ${seed} --seeds 1 --steps 7`;

test("a seed that crashes its process counts as wrong, and the later seeds run", (t) => {
  const body = "if (seed === 1) process.exit(3); return { isRight: seed > 2, excused: { restore: seed } };";
  assert.deepEqual(runTool(t, { seeds: 3 }, body), [
    1,
    "seed 1: WRONG: its process has ended with 3",
    repeatOf(1),
    repeatOf(2),
    "excused: restore 5",
    "1 of 3 runs ended right",
  ]);
});

test("a seed that hangs counts as wrong", (t) => {
  assert.deepEqual(runTool(t, { seeds: 1, hungAfter: 0.1 }, "for (;;);"), [
    1,
    "seed 1: WRONG: its process has hung for 0.1 s",
    repeatOf(1),
    "excused: nothing",
    "0 of 1 runs ended right",
  ]);
});

test("no seed begins after the time, and the last line counts those that ran", (t) => {
  const lines = runTool(t, { seeds: 1_000, seconds: 0.001 }, "return { isRight: true };");
  assert.deepEqual(lines, [0, "excused: nothing", "1 of 1 runs ended right"]);
});
