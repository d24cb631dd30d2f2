// Race: tries nodes one after the other, without waiting for the timeout of a silent one (RFC 8305, "Happy Eyeballs").

import { timerDelay } from "../timer-delay.js";

/** Time that the first attempt has for itself, in milliseconds. It doubles for each further one. */
const HEAD_START = 1_000;

/**
 * First attempt that has succeeded. `silent` has the addresses that were tried earlier, and have not answered.
 *
 * @template T @typedef {{ url: string, value: T, silent: string[] }} Winner
 */

/**
 * Starts a race, and returns the function that cancels it. It has callbacks, because a socket can deliver its first frame
 * before a promise would resolve.
 *
 * @template T
 * @param {readonly string[]} urls At least one address.
 * @param {(url: string, end: (value?: T) => void) => () => void} attempt Calls `end` later, after a failure without a
 *   value. Returns the function that cancels it.
 * @param {(winner?: Winner<T>) => void} done
 * @param {boolean} [goesOn] Whether to try the next node after all attempts so far have failed.
 */
export function race(urls, attempt, done, goesOn) {
  const waiting = [...urls];
  /** @type {Map<string, () => void>} */
  const running = new Map();
  let headStart = HEAD_START;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  const cancel = () => {
    clearTimeout(timer);
    const all = [...running.values()];
    running.clear();
    for (const stop of all) stop();
  };
  /** @param {string} url @param {T} [value] */
  const end = (url, value) => {
    const tried = [...running.keys()];
    if (!running.delete(url)) return;
    if (!value && (running.size || (goesOn && waiting.length))) return startNext();
    cancel();
    done(value ? { url, value, silent: tried.slice(0, tried.indexOf(url)) } : undefined);
  };
  const startNext = () => {
    clearTimeout(timer);
    const url = waiting.shift();
    if (url === undefined) return;
    running.set(
      url,
      attempt(url, (value) => end(url, value)),
    );
    timer = setTimeout(() => {
      headStart *= 2;
      startNext();
    }, timerDelay(headStart));
  };
  startNext();
  return cancel;
}
