// Web lock: a lock of all tabs that a frozen page neither holds nor waits for.

import { onFreeze, whileFrozen } from "./freeze.js";

/**
 * `lost` aborts at a freeze, before the lock is released, and when another tab steals it. Its holder must then write nothing more.
 *
 * @typedef {{ lost: AbortSignal, release(): void }} Lock
 */

/** Waits for a lock. Rejects if the signal ends the wait. @param {string} name @param {{ signal?: AbortSignal, steal?: boolean }} [options] @returns {Promise<Lock>} */
export async function acquireLock(name, { signal, steal } = {}) {
  for (;;) {
    while (whileFrozen()) await whileFrozen();
    signal?.throwIfAborted();
    const lock = await request(name, signal, steal);
    if (lock && !lock.lost.aborted) return lock;
  }
}

/** Resolves without a lock if the wait ends. @param {string} name @param {AbortSignal} [signal] @param {boolean} [steal] @returns {Promise<Lock | undefined>} */
function request(name, signal, steal) {
  return new Promise((resolve, reject) => {
    const lost = new AbortController();
    let release = () => {};
    const released = new Promise((done) => (release = () => done(undefined)));
    const giveUp = () => {
      lost.abort();
      release();
      resolve(undefined);
    };
    const endWatch = onFreeze(giveUp);
    signal?.addEventListener("abort", giveUp);
    navigator.locks
      .request(name, steal ? { steal } : { signal: lost.signal }, () => {
        signal?.removeEventListener("abort", giveUp);
        resolve({ lost: lost.signal, release });
        return released;
      })
      .catch((error) => {
        reject(error);
        lost.abort();
      })
      .finally(() => {
        signal?.removeEventListener("abort", giveUp);
        endWatch();
      });
  });
}

/** Runs a task under a lock. It goes on without the lock after a freeze. @template T @param {string} name @param {(lost: AbortSignal) => Promise<T>} task */
export async function withLock(name, task) {
  const { lost, release } = await acquireLock(name);
  try {
    return await task(lost);
  } finally {
    release();
  }
}
