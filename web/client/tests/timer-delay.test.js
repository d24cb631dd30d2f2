// Tests of the range of computed delays.

import assert from "node:assert/strict";
import { test } from "node:test";
import { timerDelay } from "../timer-delay.js";

const DAY = 86_400_000;

test("a delay becomes whole milliseconds from 0 to one day", () => {
  assert.deepEqual([-Infinity, -Date.now(), -1, NaN, 0].map(timerDelay), [0, 0, 0, 0, 0]);
  assert.deepEqual([0.1, 1_500, DAY].map(timerDelay), [1, 1_500, DAY]);
  assert.deepEqual([DAY + 1, 2 ** 31, Infinity].map(timerDelay), [DAY, DAY, DAY]);
});
