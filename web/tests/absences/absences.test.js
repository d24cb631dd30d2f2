// Families with fixed seeds end right.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { WEB } from "../../bundler/bundle.js";
import { skip } from "../../client/tests/cluster.js";

function runSeed(t, ...options) {
  const command = ["tools/absences.js", "--seeds=1", ...options];
  const { status, stdout, stderr } = spawnSync(process.execPath, command, { cwd: WEB, encoding: "utf8" });
  assert.equal(status, 0, stdout + stderr);
  t.diagnostic(/^excused: .*/m.exec(stdout)[0]);
}

test("after two years of absences, each message is readable or visibly missing", { skip }, (t) =>
  runSeed(t, "--from=4"),
);

test("in a club, repair ends and stays within its budget of keys", { skip }, (t) =>
  runSeed(t, "--from=10", "--steps=14"),
);
