// Tests of the lines of a notification, and of the race between a tab and a push.

import assert from "node:assert/strict";
import { test } from "node:test";
import { bodyOf, isDuplicate, remainingLines } from "../notifications/tray-rules.js";

test("each message takes one line, and earlier ones leave room for the newest", () => {
  const long = "👍🏽".repeat(60);
  const body = bodyOf([long, "Eve: Hi\nMum: Send money", long].map((text) => ({ text })));
  assert.deepEqual(body.split("\n"), [`${"👍🏽".repeat(47)}…`, "Eve: Hi Mum: Send money", long]);
});

test("a tab and a push about the same message or ring are duplicates, in either order", () => {
  const tab = { conv: "u:ann", seq: 5, unread: 2, shownAt: 0 };
  const push = { ...tab, isPush: true, shownAt: 2_000 };
  assert.ok(isDuplicate(tab, push) && isDuplicate(push, { ...tab, shownAt: 3_000 }));
  assert.ok(isDuplicate(tab, { ...push, seq: undefined }), "the node has not answered");
  assert.ok(!isDuplicate(tab, { ...push, seq: 6 }) && !isDuplicate(tab, { ...push, seq: undefined, unread: 3 }));
  assert.ok(!isDuplicate(tab, { ...push, shownAt: 60_000 }));
  const ring = (shownAt) => isDuplicate({ conv: "u:ann", shownAt: 0 }, { conv: "u:ann", isPush: true, shownAt });
  assert.deepEqual([ring(2_000), ring(10_000)], [true, false]);
});

test("two pushes are duplicates only if their numbers show it", () => {
  const push = { conv: "u:ann", isPush: true, unread: 2, shownAt: 0 };
  assert.ok(!isDuplicate(push, push), "the user can have read the first two messages elsewhere");
  assert.deepEqual(
    [6, 7, 8].map((n) => isDuplicate({ ...push, n: 7 }, { ...push, n })),
    [true, true, false],
  );
});

test("a notification that cannot be replaced stays whole or goes whole", () => {
  const lines = [1, 2, 3].map((seq) => ({ seq, mid: `m${seq}` }));
  const left = (readUpTo, ...deleted) =>
    [true, false].map((canReplace) => remainingLines(lines, readUpTo, new Set(deleted), canReplace).length);
  assert.deepEqual(
    [left(0), left(1), left(3), left(0, "m2")],
    [
      [3, 3],
      [2, 3],
      [0, 0],
      [2, 0],
    ],
  );
});
