// Walks with fixed seeds end right.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { WEB } from "../../bundler/bundle.js";
import { skip } from "../../client/tests/cluster.js";
import { stepsFrom } from "./fixed-steps.js";
import { libraryOf } from "./library.js";
import { Model } from "./model.js";
import { allClients, reportOf, walk } from "./walk.js";

test("a period outside the group excuses only the messages that were written before its end", () => {
  let now = 10;
  const model = new Model(() => now);
  const excused = (user) => ["early", "late"].filter((word) => model.wasOutsideSince(user, word));
  model.begun("early");
  now = 20;
  model.added("cy", 15);
  now = 30;
  model.begun("late");
  assert.deepEqual([excused("cy"), excused("bob")], [["early"], []]);
  model.removed("cy", 40);
  assert.deepEqual(excused("cy"), ["early", "late"]);
  assert.equal(model.wasOutside("cy", 25, 35), false);
});

test("the file of an erased message leaves a device that has crashed right after its upload", { skip }, async () => {
  const steps = [3, 4, 5].flatMap((pick) =>
    stepsFrom("crash", "sendFile", "repair", "wait", "erase").map((step) => ({
      ...step,
      id: pick * 10 + step.id,
      pick: { crash: pick, wait: 1 }[step.action] ?? 0,
    })),
  );
  const result = await walk({ present: await libraryOf() }, steps);
  assert.deepEqual(result.faults, [], reportOf(result));
});

test("a device that was closed during a rollback of the node gets all later messages", { skip }, async () => {
  const result = await walk({ present: await libraryOf() }, stepsFrom("rollBack", "send"));
  assert.match(reportOf(result), /goes back to a snapshot/);
  assert.deepEqual(result.faults, [], reportOf(result));
});

test("a deletion that has not reached the backup is excused after the loss of all devices", { skip }, async () => {
  const steps = stepsFrom("send", "backUp", "breakProxy", "delete", "recover");
  steps.at(-1).pick = 1;
  const result = await walk({ present: await libraryOf() }, steps);
  assert.deepEqual(result.faults, [], reportOf(result));
  assert.ok(result.excused["deletion missing from the backup"], reportOf(result));
});

const { released, hasTerminal } = await allClients();
const lack = (!released && "the clone lacks the last release") || (!hasTerminal && "the example `chat` is not built");

test("walks of 100 steps with all clients end right", { skip: skip || lack }, (t) => {
  const options = { cwd: WEB, encoding: "utf8" };
  const { status, stdout, stderr } = spawnSync(process.execPath, ["tools/walk.js", "--seeds=2", "--jobs=2"], options);
  assert.equal(status, 0, stdout + stderr);
  t.diagnostic(/^excused: .*/m.exec(stdout)[0]);
});
