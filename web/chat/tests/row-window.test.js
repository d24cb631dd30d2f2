// Tests of the rules for the part of a conversation that is in the page.

import assert from "node:assert/strict";
import { test } from "node:test";
import { RowWindow } from "../conversation/row-window.js";

/** @import { Message } from "../../client/rookery.js" */

/** Messages with the numbers `from` to `to - 1`. @param {number} from @param {number} to @param {number} [gapAfter] */
const messages = (from, to, gapAfter) =>
  Array.from(
    { length: to - from },
    (_, index) =>
      /** @type {Message} */ (
        /** @type {unknown} */ ({ key: String(from + index), gapAfter: from + index === gapAfter })
      ),
  );

/** Numbers of the first and the last message in the page. @param {RowWindow} window */
const shown = ({ list, from, to }) => [Number(list[from]?.key), Number(list[to - 1]?.key)];

/** @param {readonly Message[]} list */
function opened(list) {
  const window = new RowWindow();
  window.replace(list);
  return window;
}

test("a conversation opens with its newest messages", () => {
  assert.deepEqual(shown(opened(messages(0, 1_000))), [900, 999]);
  assert.deepEqual(shown(opened(messages(0, 3))), [0, 2]);
});

test("new messages enter the page only at the end of the conversation", () => {
  const window = opened(messages(0, 1_000));
  window.replace(messages(0, 1_002));
  assert.deepEqual(shown(window), [900, 1_001]);
  window.around(300);
  window.replace(messages(0, 1_003));
  assert.deepEqual(shown(window), [250, 349]);
});

test("the page keeps its messages when older ones are loaded or others are deleted", () => {
  const window = opened(messages(500, 1_000));
  window.replace(messages(0, 1_000));
  assert.deepEqual(shown(window), [900, 999]);
  window.replace(messages(0, 1_000).filter(({ key }) => key !== "900" && key !== "999"));
  assert.deepEqual(shown(window), [901, 998]);
});

test("at most 500 messages are in the page", () => {
  const window = opened(messages(0, 5_000));
  while (window.up()) assert.ok(window.to - window.from <= 500);
  assert.deepEqual(shown(window), [0, 499]);
  while (window.down()) assert.ok(window.to - window.from <= 500);
  assert.deepEqual(shown(window), [4_500, 4_999]);
  window.replace(messages(0, 5_001));
  assert.deepEqual(shown(window), [4_501, 5_000]);
});

test("a window that has grown shrinks to its first size, but keeps the rows near the view", () => {
  const window = opened(messages(0, 1_000));
  window.replace(messages(0, 1_019));
  assert.equal(window.shrink(1_000), false);
  while (window.to - window.from < 400) window.up();
  assert.equal(window.shrink(700), true);
  assert.deepEqual(shown(window), [700, 1_018]);
  assert.equal(window.shrink(1_000), true);
  assert.deepEqual(shown(window), [919, 1_018]);
  assert.equal(window.canShrink, false);
});

test("messages before and after a gap are never in the page together", () => {
  const window = opened(messages(0, 200, 149));
  assert.deepEqual(shown(window), [150, 199]);
  assert.equal(window.up(), false);
  window.around(120);
  assert.deepEqual(shown(window), [70, 149]);
  assert.equal(window.down(), false);
});
