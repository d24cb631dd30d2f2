// Tests of the rules that fold joins and leaves.

import assert from "node:assert/strict";
import { test } from "node:test";
import { countsOf, foldRuns } from "../messages/member-runs.js";

const NOON = new Date(2026, 0, 1, 12).getTime();
const line = (change, fields) => ({ at: NOON, change, ...fields });
const joins = (user, fields) => line({ change: "added", by: user, users: [user] }, fields);
const leaves = (user) => line({ change: "left", by: user });
const three = () => [..."abc"].map((user) => joins(user));
const sizes = (messages) => foldRuns(messages, "me").map(({ run }) => run?.length ?? 1);

test("three or more joins and leaves fold into one line, which counts each person once", () => {
  assert.deepEqual(sizes(three().slice(1)), [1, 1]);
  const messages = [...three(), leaves("a"), joins("a"), line({ change: "added", by: "me", users: ["d", "e"] })];
  const [folded, ...others] = foldRuns(messages, "me");
  assert.deepEqual([folded.run, others, countsOf(folded.run)], [messages, [], { joined: 5, left: 1 }]);
  assert.equal(foldRuns([...messages, line()], "me")[0], folded, "an unchanged run is not drawn again");
});

test("messages, removals, the user's own changes, and lines about readers and keys end a run", () => {
  const changes = ["reader", "keys", "removed", "role"].map((change) => line({ change, by: "a", users: ["x"] }));
  for (const between of [line(), joins("me"), leaves("me"), ...changes])
    assert.deepEqual(sizes([...three(), between, between, between, ...three()]), [3, 1, 1, 1, 3]);
});

test("a run hides neither a gap nor the start of a day", () => {
  const lines = foldRuns([...three(), joins("d", { gapAfter: true }), ...three()], "me");
  assert.deepEqual(
    lines.map(({ run, gapAfter }) => [run.length, gapAfter]),
    [
      [4, true],
      [3, undefined],
    ],
  );
  assert.deepEqual(sizes([...three(), joins("d", { at: NOON + 86_400_000 })]), [3, 1]);
});
