// Tests of the storage state: a tab that waits because the disk is full does not blame another tab.

import assert from "node:assert/strict";
import { test } from "node:test";
import { StorageState } from "../storage/availability.js";

/** Returns the state of a tab that waits for the vault, whose holder cannot write. */
function waitingBehindFullDisk(t) {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const storage = new StorageState({ post() {} });
  storage.report("leader", "full");
  storage.report("vault", "blocked");
  return storage;
}

test("a wait that ends soon after a full disk never shows as blocked", (t) => {
  const storage = waitingBehindFullDisk(t);
  storage.report("leader");
  t.mock.timers.tick(4_999);
  assert.equal(storage.state.value, "full");
  storage.report("vault");
  assert.equal(storage.state.value, "ok");
  t.mock.timers.tick(1);
  assert.equal(storage.state.value, "ok");
});

test("a wait that outlasts a full disk by five seconds shows as blocked", (t) => {
  const storage = waitingBehindFullDisk(t);
  storage.report("leader");
  t.mock.timers.tick(5_000);
  assert.equal(storage.state.value, "blocked");
});

test("a failed write explains an earlier wait", () => {
  const storage = new StorageState({ post() {} });
  storage.report("vault", "blocked");
  assert.equal(storage.state.value, "blocked");
  storage.report("leader", "full");
  assert.equal(storage.state.value, "full");
});
