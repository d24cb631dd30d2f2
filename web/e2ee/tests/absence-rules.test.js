// Tests of the evidence for an absence, without a node. `tests/trust/absences.test.js` has the lines that follow from it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { entriesAfter } from "../ended-chains.js";
import { afterContact, isForeign } from "../reader-watch/rules.js";

const DAY = 86_400_000;

/** Follows contacts after one on day 100, each as `[day, hole, hasCaughtUp]`. Returns whether any has found a missed absence. */
function hasMissed(...contacts) {
  let { row } = afterContact(undefined, { now: 100 * DAY, hole: "old", hasCaughtUp: true });
  return contacts.some(([day, hole, hasCaughtUp = false]) => {
    const result = afterContact(row, { now: day * DAY, hole, hasCaughtUp });
    row = result.row;
    return result.hasMissed;
  });
}

test("a new hole counts after a week without a connection, until the device has caught up", () => {
  assert.ok(hasMissed([107, "new", true]));
  assert.ok(hasMissed([135, "old"], [136, "new", true]), "a computer wakes up with a dead connection");
  assert.ok(!hasMissed([106, "new", true]), "too short");
  assert.ok(!hasMissed([135, "old", true], [136, "new", true]), "caught up before the hole");
  assert.ok(!hasMissed([105, "old"], [110, "new", true]), "the node has withheld the end of the log");
  assert.ok(!hasMissed([135, "old"], [140, "old"], [145, "new", true]), "the same after an absence");
  assert.ok(!hasMissed([50, "new", true]), "the clock was set back");
});

test("the members must be loaded within a week after the return", () => {
  const old = { contactAt: 105 * DAY, returnedAt: 100 * DAY, awaitsHole: false, unlisted: ["g:club"] };
  const unlistedOn = (day) => afterContact(old, { now: day * DAY, hasCaughtUp: true }).row.unlisted;
  assert.deepEqual([106, 107].map(unlistedOn), [["g:club"], []]);
});

test("a key that a deleted account has added during an absence counts, if it continues the known chain", () => {
  const [first, added, other] = ["phone", "laptop", "tablet"].map((name) => `entry\nadd ${name} ed25519:${name}-key\n`);
  const isUnknown = (name, served) =>
    isForeign(
      { id: `bob/${name}`, key: `${name}-key` },
      { chain: [first], lastEntries: entriesAfter([first], served) },
      0,
    );
  assert.ok(!isUnknown("laptop", [[first, added], [other]]));
  assert.ok(isUnknown("tablet", [[first, added], [other]]));
  assert.ok(isUnknown("laptop", [[other, added]]));
});
