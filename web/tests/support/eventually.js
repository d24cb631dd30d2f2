// Waiting: repeats a check until it succeeds. The check may be asynchronous.

import assert from "node:assert/strict";
import { inspect, isDeepStrictEqual } from "node:util";

/** Time that any event may take on a busy machine, in milliseconds. Tests use another only where the time is the promise. */
export const DEADLINE = 60_000;

/** Pauses between two looks. A long wait looks less often, because each look takes processor time. @param {number} start */
const pause = (start) => new Promise((resolve) => setTimeout(resolve, Math.min(20 + (Date.now() - start) / 10, 250)));

/** Waits for a condition. @template T @param {() => T | Promise<T>} look @returns {Promise<NonNullable<T>>} */
export async function eventually(look, seconds = DEADLINE / 1_000) {
  for (const start = Date.now(); Date.now() < start + seconds * 1_000; await pause(start)) {
    const found = await look();
    if (found) return found;
  }
  throw new Error(`not within ${seconds} s: ${look}`);
}

/**
 * Asserts a value that can still be on its way, such as a text of a page: reads it again until it is the expected one.
 * A failure shows the last value.
 *
 * @template T @param {() => T | Promise<T>} read
 * @param {T | RegExp | ((value: T) => unknown)} expected An equal value, a pattern of the text, or a condition.
 * @param {string} [message]
 * @returns {Promise<T>}
 */
export async function becomes(read, expected, message) {
  for (const start = Date.now(); ; await pause(start)) {
    const value = await read();
    if (fits(value, expected)) return value;
    if (Date.now() > start + DEADLINE) {
      const shown = [value, expected].map((each) => (typeof each === "function" ? each : inspect(each, { depth: 6 })));
      assert.fail(`${message ?? read}: stays ${shown[0]}, expected ${shown[1]}`);
    }
  }
}

/** @param {unknown} value @param {unknown} expected */
function fits(value, expected) {
  if (expected instanceof RegExp) return typeof value === "string" && expected.test(value);
  return typeof expected === "function" ? expected(value) : isDeepStrictEqual(value, expected);
}
