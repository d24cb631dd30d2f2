// Tests of the rules that give each call one line, and that keep a finished call from ringing.

import assert from "node:assert/strict";
import { test } from "node:test";
import { cidOf, closedBy, isHeardPush } from "../calls/journal-rules.js";
import { LateRings } from "../calls/late-rings.js";

const heard = (call, at, more) => ({ key: call, call, from: "ann", at, since: at - 5_000, state: "shown", ...more });
const pushed = (at, more) => heard(undefined, at, { key: `push ${at}`, ...more });
const line = (mid, at, call, more) => ({ mid, at, from: "ann", body: JSON.stringify({ call }), ...more });
const pairs = (records, lines) => closedBy(records, lines).map((record) => `${record.key}: ${record.line}`);

test("a message that names a call closes only its record, whenever it arrives", () => {
  const records = [heard("a", 100_000), heard("b", 200_000)];
  assert.deepEqual(pairs(records, [line("m", 900_000, "a")]), ["a: m"]);
  assert.deepEqual(pairs(records, [line("m", 1, "b")]), ["b: m"]);
  assert.deepEqual(pairs(records, [line("m", 900_000, "c"), line("n", 900_000, "a", { from: "eve" })]), []);
  assert.deepEqual(pairs(records, [line("m", 900_000, undefined, { cid: cidOf("a") })]), ["a: line-a"]);
});

test("a message without the id of a call closes the newest record before it, and no second one", () => {
  const [a, b, c] = [heard("a", 100_000), heard("b", 200_000), heard("c", 211_000)];
  const lines = [line("old", 50_000), line("m", 210_000, undefined, { body: "damaged" })];
  assert.deepEqual(pairs([a, b, c], lines), ["b: m"]);
  const closed = closedBy([b], lines);
  assert.deepEqual(pairs([a, ...closed], lines), []);
  assert.deepEqual(pairs([a, ...closed], [...lines, line("late", 900_000)]), ["a: late"]);
});

test("the message of a group's call can be older than the first ring that a device hears", () => {
  assert.deepEqual(pairs([heard("a", 130_000, { since: 100_000 })], [line("m", 105_000)]), ["a: m"]);
});

test("a push takes the message of any call that no tab has heard", () => {
  const records = [pushed(100_000, { from: undefined }), heard("b", 200_000)];
  assert.deepEqual(pairs(records, [line("m", 210_000, "b"), line("n", 220_000, "b")]), ["b: m"]);
  assert.deepEqual(pairs(records, [line("m", 900_000, "a", { from: "cem" })]), ["push 100000: m"]);
});

test("a call that rings by a push and then in a tab has one record", () => {
  const all = [pushed(50_000), pushed(101_000), heard("a", 120_000, { since: 100_000 }), pushed(150_000)];
  assert.deepEqual(
    all.filter((record) => isHeardPush(record, all)),
    [all[1]],
  );
});

test("rings that have waited for a frozen page are ignored, and the next one of a lasting call is not", () => {
  for (const at of [(time) => time, () => undefined]) {
    const rings = new LateRings();
    assert.equal(rings.isLate("u:ann", { call: "a", at: at(0) }, 100), false);
    rings.resumed(60_000);
    for (const time of [30_000, 33_000]) assert.ok(rings.isLate("u:ann", { call: "b", at: at(time) }, 60_100));
    assert.equal(rings.isLate("u:ann", { call: "b", at: at(62_900) }, 63_000), false);
  }
});

test("a wrong clock delays a call by one ring", () => {
  const rings = new LateRings();
  assert.ok(rings.isLate("u:ann", { call: "a", at: 0 }, 60_000));
  assert.equal(rings.isLate("u:ann", { call: "a", at: 3_000 }, 63_000), false);
});
