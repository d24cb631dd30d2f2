// Write queue: repeats failed writes of a store, in their order, until they succeed. A caller that waits for its write
// therefore neither acknowledges a message nor uses a key that is not stored.

import { FROZEN, whileFrozen } from "./freeze.js";

/** @import { Store } from "../rookery.js" */
/** @typedef {Parameters<Store["write"]>[0]} Rows */
/** @typedef {"full" | "failing" | "blocked"} Failure */

/** Pause before a failed write is repeated, in milliseconds. */
const REPEAT_AFTER = 1_000;

/** Causes of a failed write. On a full disk, Chromium reports a `DataError` for a file, and for a large row. */
const FULL = /quota|full|space|failed to write blobs(?! \(invalid)/i;

/** Whether a write has failed for lack of space. Only IndexedDB has a name for this cause. @param {unknown} error */
export const isFull = (error) => FULL.test(`${Object(error).name} ${Object(error).message}`);

export class WriteQueue {
  #store;
  #report;
  #isClosed = false;
  /** Number of writes that wait for their repetition. */
  #waiting = 0;
  /** Number of writes that have ever waited. */
  #waited = 0;
  /** Resolves when all writes so far have ended. @type {Promise<void>} */
  idle = Promise.resolve();

  /**
   * @param {Store} store
   * @param {(failure?: Failure) => void} [report] Called when a write has failed twice, and without a failure when all are written.
   */
  constructor(store, report = () => {}) {
    this.#store = store;
    this.#report = report;
  }

  /**
   * Writes all rows or none. Resolves with whether they are in the store.
   *
   * @param {Rows} rows
   * @param {{ signal?: AbortSignal, divert?: () => boolean }} [options] `signal` gives up a waiting write. `divert` is called
   *   if the rows would have to wait. It returns true if it has stored them elsewhere.
   */
  write(rows, { signal, divert = () => false } = {}) {
    const turn = this.idle;
    const writing = this.#write(rows, turn, divert, signal);
    this.idle = Promise.allSettled([turn, writing]).then(() => {});
    return writing;
  }

  /** Gives up all waiting writes. They could otherwise create an erased store again. */
  close() {
    this.#isClosed = true;
    this.#report();
  }

  /** @param {Rows} rows @param {Promise<void>} turn @param {() => boolean} divert @param {AbortSignal} [signal] */
  async #write(rows, turn, divert, signal) {
    const waited = this.#waited;
    // The first attempt begins at once, so that it precedes later reads.
    if (!this.#waiting && !(await this.#attempt(rows))) {
      await turn;
      // The repetition of an earlier write may have replaced these rows.
      if (waited === this.#waited) return true;
    } else if (!this.#isClosed && !signal?.aborted && divert()) return false;
    this.#waiting++;
    this.#waited++;
    try {
      await turn;
      return await this.#repeat(rows, signal);
    } finally {
      if (!--this.#waiting) this.#report();
    }
  }

  /** @param {Rows} rows @param {AbortSignal} [signal] */
  async #repeat(rows, signal) {
    while (!this.#isClosed && !signal?.aborted) {
      const failure = await this.#attempt(rows);
      if (!failure) return true;
      if (failure !== "frozen" && !this.#isClosed) this.#report(failure);
      await (failure === "frozen" ? whileFrozen() : new Promise((resolve) => setTimeout(resolve, REPEAT_AFTER)));
    }
    return false;
  }

  /** Returns the failure, if any. Rejects if the rows can never be stored. @param {Rows} rows @returns {Promise<Failure | "frozen" | undefined>} */
  async #attempt(rows) {
    try {
      await this.#store.write(rows);
    } catch (error) {
      const { name } = Object(error);
      if (name === FROZEN) return "frozen";
      if ((name === "DataError" && !isFull(error)) || name === "DataCloneError") throw error;
      if (!this.#waiting) console.warn("rookery: cannot write to the store:", error);
      return isFull(error) ? "full" : "failing";
    }
  }
}
