// Tests of the rule that tells whether a user has started over since a lock-out.

import assert from "node:assert/strict";
import { test } from "node:test";
import { hasStartedOver } from "../account/theft-progress.js";

const [BEFORE, LOCK_OUT, AFTER] = [1, 2, 3];

function judge({ start, spares = [], replaced = [], isOffline = false }) {
  const chains = replaced.map((at) => ({ replaced_at: at }));
  const chat = { call: async () => (isOffline ? Promise.reject(new Error("offline")) : { chains }) };
  const running = {
    keysSince: { value: start },
    spares: { value: { list: [] } },
    checkSpares: async () => void (running.spares.value.list = spares.map((addedAt) => ({ addedAt }))),
  };
  return hasStartedOver(chat, running, LOCK_OUT);
}

test("each date of the account can show that the user has started over", async () => {
  for (const account of [
    { start: AFTER },
    { start: AFTER, isOffline: true },
    { replaced: [AFTER, BEFORE] },
    { spares: [AFTER, undefined] },
  ])
    assert.equal(await judge(account), true, JSON.stringify(account));
});

test("the step stays open without a date, and while anything from before the lock-out is valid", async () => {
  for (const account of [
    {},
    { replaced: [BEFORE] },
    { start: BEFORE, spares: [AFTER] },
    { spares: [BEFORE, AFTER] },
    // A thief can write any start into the backup.
    { start: AFTER, spares: [BEFORE] },
  ])
    assert.equal(await judge(account), false, JSON.stringify(account));
});
