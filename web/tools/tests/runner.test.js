// Tests of the test runner, with small test files in a temporary directory.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { canMeasure } from "../processor-time.js";

const runner = fileURLToPath(new URL("../test.js", import.meta.url));

/**
 * Runs test files. Each of them logs its start and its end, and can read the log with `log()`.
 *
 * @param {Record<string, string>} files Code by name.
 * @param {(path: (name: string) => string) => string[]} [options] Returns further arguments.
 */
function run(files, options = () => []) {
  const folder = mkdtempSync(join(tmpdir(), "rookery-runner-"));
  const path = (/** @type {string} */ name) => join(folder, `${name}.test.mjs`);
  const log = join(folder, "log");
  try {
    writeFileSync(log, "");
    for (const [name, code] of Object.entries(files)) {
      writeFileSync(
        path(name),
        `import { test } from "node:test";
        import { appendFileSync, readFileSync } from "node:fs";
        import { eventually } from ${JSON.stringify(import.meta.resolve("../../tests/support/eventually.js"))};
        const log = () => readFileSync(${JSON.stringify(log)}, "utf8");
        appendFileSync(${JSON.stringify(log)}, "+${name} ");
        process.on("exit", () => appendFileSync(${JSON.stringify(log)}, "-${name} "));
        ${code}`,
      );
    }
    // With this variable of `node --test`, the files would report to that program.
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
    const { status, stdout } = spawnSync(
      process.execPath,
      [runner, ...options(path), ...Object.keys(files).map(path)],
      { env, encoding: "utf8" },
    );
    const skipped = stdout.split("\n").filter((line) => line.startsWith("SKIPPED"));
    return { status, stdout, skipped, events: readFileSync(log, "utf8").split(" ").filter(Boolean) };
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const PASSES = 'test("passes", () => {});';
const FAILS = 'test("fails", () => { throw new Error("planned"); });';

test("a failed or killed file fails the run, and every file still runs once", () => {
  const { status, events } = run({ a: FAILS, b: FAILS, c: PASSES });
  assert.equal(status, 1);
  assert.deepEqual(events.filter((event) => event[0] === "+").sort(), ["+a", "+b", "+c"]);
  assert.equal(run({ a: 'process.kill(process.pid, "SIGKILL");' }).status, 1);
});

test("two files run at the same time, and those with calls or uploads alone", () => {
  const meets = (/** @type {string} */ other) => `test("meets", () => eventually(() => log().includes("+${other} ")));`;
  const { status, events } = run({ "group-calls": PASSES, uploads: PASSES, a: meets("b"), b: meets("a") });
  assert.equal(status, 0);
  assert.deepEqual(events.slice(0, 4), ["+group-calls", "-group-calls", "+uploads", "-uploads"]);
});

test("each skipped test has one line, and a test that is left out has none", () => {
  const skips = `test("one", { skip: "no relay" }, () => {}); test("two", (t) => t.skip("no python")); ${FAILS}`;
  const { status, skipped } = run({ a: skips, b: 'test("one", () => { throw new Error("excluded"); });' }, (path) => [
    "--exclude",
    path("b"),
    "--test-name-pattern",
    "one|two",
  ]);
  assert.deepEqual(skipped, ["SKIPPED one: no relay", "SKIPPED two: no python"]);
  assert.equal(status, 0);
});

test(
  "the processor time of a file includes a process for which nobody waits",
  { skip: !canMeasure && "no tini" },
  () => {
    // The shell ends at once, and leaves the busy process without a parent. That process holds the pipe until its end.
    const busy = "while (process.cpuUsage().user < 1e6);";
    const { stdout } = run({
      orphan: `import { execFileSync } from "node:child_process";
      import { existsSync } from "node:fs";
      const pid = execFileSync("sh", ["-c", '"$0" -e "$1" & echo $!', process.execPath, "${busy}"], { encoding: "utf8" });
      test("ends", () => eventually(() => !existsSync("/proc/" + pid.trim())));`,
    });
    const [, seconds] = /^ *[\d.]+ +([\d.]+) .*orphan/m.exec(stdout) ?? assert.fail(stdout);
    assert.ok(Number(seconds) >= 1, stdout);
  },
);
