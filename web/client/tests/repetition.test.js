// Tests of the rules by which an author repeats an expired edit or timer.

import assert from "node:assert/strict";
import { test } from "node:test";
import { noticeBody, pointersIn, verdictOn, watchedEdit, watchesAfter } from "../model/repetition.js";

/** @import { Progress, Watch, Watches } from "../model/repetition.js" */
/** @import { Row } from "../model/row.js" */

const DAY = 86_400_000;
const idOf = (/** @type {number} */ number) => `M${number}`.padEnd(26, "Z");
const TARGET = idOf(1);

/** Returns a message of Ann, who is the user. @param {number} seq @param {Partial<Row>} fields @returns {Row} */
const row = (seq, fields) => ({ conv: "g:club", mid: idOf(seq), seq, at: seq, from: "ann", ...fields });
/** @param {number} seq @param {Partial<Row>} [more] */
const edit = (seq, more) => row(seq, { kind: ".edit", body: "new", reply_to: TARGET, audience: ["id", 0], ...more });
/** @param {number} seq @param {object} body @param {Partial<Row>} [more] */
const timer = (seq, body, more) => row(seq, { kind: ".timer", body: JSON.stringify(body), ...more });

/** Returns the numbers of the copies of each watch after some messages. @param {Row[]} rows */
function copiesAfter(...rows) {
  const device = { me: "ann", era: 0, isLocal: false };
  const watches = rows.reduce((all, each) => watchesAfter(all, each, device), /** @type {Watches} */ ({}));
  return Object.values(watches).map(({ copies }) => copies);
}

test("a later change replaces a watch, and a repetition only extends it", () => {
  assert.deepEqual(copiesAfter(edit(2), edit(3)), [[3]]);
  assert.deepEqual(copiesAfter(edit(2), edit(3, { cid: "mls-1" })), [[2, 3]]);
  assert.deepEqual(copiesAfter(edit(2), row(3, { kind: ".edited", body: noticeBody([edit(2)]) })), [[2, 3]]);
  assert.deepEqual(copiesAfter(edit(3), row(4, { kind: ".edited", body: noticeBody([edit(2)]) })), [[3]]);
  const repeated = { ttl_s: 60, at: 2, by: "ann", seq: 2 };
  assert.deepEqual(copiesAfter(timer(2, { ttl_s: 60 }), timer(3, repeated, { from: "bob" })), [[2, 3]]);
  assert.deepEqual(copiesAfter(timer(2, { ttl_s: 60 }), timer(3, { ttl_s: 5 }), timer(4, repeated)), [[3]]);
});

test("repetitions, reactions and the changes of others begin no watch", () => {
  const others = [edit(2, { from: "bob" }), timer(3, { ttl_s: 60 }, { from: "bob" }), edit(4, { kind: ".reaction" })];
  const repetitions = [edit(5, { cid: "mls-1" }), timer(6, { ttl_s: 60, at: 2, by: "ann", seq: 2 })];
  assert.deepEqual(copiesAfter(...others, ...repetitions, edit(7, { conv: "u:ann" })), []);
});

test("the newest hundred edits of a conversation are watched, and its timer", () => {
  const edits = Array.from({ length: 150 }, (_, i) => edit(i + 2, { reply_to: idOf(i) }));
  const copies = copiesAfter(timer(1, { ttl_s: 60 }), ...edits).flat();
  assert.deepEqual([copies.length, copies[0], copies[1]], [101, 1, 52]);
});

/** @type {Watch} */
const WATCH = { seq: 5, since: 0, copies: [5], at: 0, era: 0 };

test("a change is due only if its last copy has expired for a reader who lacks it and has its message", () => {
  /** @param {Progress} reader @param {number} days @param {Partial<Watch>} [watch] */
  const verdict = (reader, days, watch, isGroup = true) =>
    verdictOn({ ...WATCH, ...watch }, [{ delivered: 9 }, reader], { now: days * DAY, era: 0, isGroup, target: 3 });
  assert.equal(verdict({ delivered: 5 }, 1), "over");
  assert.equal(verdict({ delivered: 3 }, 29), "waiting");
  assert.equal(verdict({ delivered: 3 }, 31), "due");
  assert.equal(verdict({ delivered: 3 }, 31, {}, false), "waiting");
  assert.equal(verdict({ delivered: 9, expired: [[4, 6]] }, 1), "due");
  assert.equal(verdict({ delivered: 2 }, 31), "over");
  assert.equal(verdict({ delivered: 9, expired: [[2, 6]] }, 31), "over");
  assert.equal(verdict({ delivered: 3 }, 40, { copies: [5, 7], at: 31 * DAY }), "waiting");
  assert.equal(verdict({ delivered: 8, expired: [[4, 6]] }, 70, { copies: [5, 7, 9] }), "over");
  assert.equal(verdict({ delivered: 3 }, 31, { era: 1 }), "over");
});

test("a third of a large group that never returns causes thirteen repetitions in all", () => {
  const members = Array.from({ length: 1_000 }, (_, i) => ({ delivered: i % 3 ? Infinity : 4 }));
  let watch = WATCH;
  for (let now = 0; now < 2_000 * DAY; now += DAY / 2) {
    if (verdictOn(watch, members, { now, era: 0, isGroup: true }) === "due")
      watch = { ...watch, copies: [...watch.copies, 5 + watch.copies.length], at: now };
  }
  assert.equal(watch.copies.length - 1, 13);
});

test("an edit is outdated by a later one, even an unreadable one, and by the erasure of its message", () => {
  const message = row(1, { kind: "text", body: "old" });
  const found = (/** @type {Row[]} */ later, erased = false) =>
    watchedEdit(WATCH, { row: { ...message, erased }, relations: [...later, edit(5), edit(4)] })?.seq;
  assert.equal(found([edit(6, { from: "bob" }), edit(7, { kind: ".reaction" })]), 5);
  assert.equal(found([edit(6)]), undefined);
  assert.equal(found([edit(6, { kind: ".mls" })]), undefined);
  assert.equal(found([], true), undefined);
});

test("a notice names only earlier messages, and a damaged one names none", () => {
  const named = (/** @type {string} */ body) => pointersIn({ body, seq: 5, at: 5 }).map(([mid]) => mid);
  assert.deepEqual(named(noticeBody([edit(2), edit(6, { at: 2 }), edit(3, { at: 6 }), edit(4, { mid: "x" })])), [
    idOf(2),
  ]);
  for (const body of ["{", "null", '{"edits":7}', '{"edits":[null,[],7]}']) assert.deepEqual(named(body), []);
});
