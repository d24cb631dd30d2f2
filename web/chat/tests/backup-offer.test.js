// Tests of the times at which the chat offers a backup.

import assert from "node:assert/strict";
import { test } from "node:test";
import { delayOf, offerOf } from "../recovery/offer-rules.js";

const DAY = 86_400_000;
const offers = (days, list, facts) => days.map((day) => offerOf({ canAdd: true, list }, { ...facts, now: day * DAY }));

test("an account without a spare key is asked at once, after a week, and then monthly", () => {
  assert.deepEqual(offers([0], []), ["first"]);
  const delay = delayOf("first", undefined, 0);
  assert.deepEqual(offers([6, 7], [], { delay }), [undefined, "first"]);
  assert.deepEqual(offers([36, 37], [], { delay: delayOf("first", delay, 7 * DAY) }), [undefined, "first"]);
  assert.equal(offerOf({ canAdd: false, list: [] }, { now: 0 }), undefined);
});

test("a second spare key is offered once, after a week", () => {
  const spare = { addedAt: 0 };
  assert.deepEqual(offers([6, 7], [spare]), [undefined, "second"]);
  assert.deepEqual(offers([400], [spare], { delay: delayOf("second", undefined, 7 * DAY) }), [undefined]);
  assert.deepEqual(offers([400], [spare, spare]), [undefined]);
  assert.deepEqual(offers([0], [spare], { hasUnsaved: true }), ["unsaved"]);
});
