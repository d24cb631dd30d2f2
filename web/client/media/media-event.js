// Media event: waits for an event of a player or a recorder. Browsers differ in the events that never come, so each wait ends.

import { timerDelay } from "../timer-delay.js";

/**
 * Resolves at the next event of this name. Rejects at the event `error`, after the time, and when the signal aborts.
 *
 * @param {EventTarget} medium @param {string} name @param {number} ms @param {AbortSignal} [signal]
 * @returns {Promise<void>}
 */
export function mediaEvent(medium, name, ms, signal) {
  const end = new AbortController();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const options = { signal: end.signal };
    medium.addEventListener(name, () => resolve(undefined), options);
    medium.addEventListener("error", () => reject(new Error(`the medium has failed before \`${name}\``)), options);
    signal?.addEventListener("abort", () => reject(signal.reason), options);
    timer = setTimeout(() => reject(new Error(`no \`${name}\` within ${ms} ms`)), timerDelay(ms));
  }).finally(() => {
    clearTimeout(timer);
    end.abort();
  });
}
