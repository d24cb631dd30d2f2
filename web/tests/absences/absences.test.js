// Families with fixed seeds end right.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { WEB } from "../../bundler/bundle.js";
import { skip } from "../../client/tests/cluster.js";

test("after two years of absences, each message is readable or visibly missing", { skip }, (t) => {
  const command = ["tools/absences.js", "--from=4", "--seeds=2", "--jobs=1"];
  const { status, stdout, stderr } = spawnSync(process.execPath, command, { cwd: WEB, encoding: "utf8" });
  assert.equal(status, 0, stdout + stderr);
  t.diagnostic(/^excused: .*/m.exec(stdout)[0]);
});
