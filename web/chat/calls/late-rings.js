// Late rings: those that have waited in a socket or a channel while the page was frozen. They arrive all at once, and their call
// may be over. A call that still lasts rings again.

/** @import { CallSignal } from "./call.js" */

/** Age from which a ring is late. All times are in milliseconds. */
const LATE_AFTER = 6_000;
/** Time in which all waiting rings arrive. It is shorter than the time between two rings. */
const BURST = 2_000;

export class LateRings {
  #resumedAt = -Infinity;
  /** Call and arrival of the first late ring, by conversation. @type {Map<string, { call: string, at: number }>} */
  #first = new Map();

  /** The page wakes. @param {number} now By the cluster's clock. */
  resumed(now) {
    this.#resumedAt = now;
    this.#first.clear();
  }

  /** Whether a ring must be ignored. @param {string} conv @param {Pick<CallSignal, "call" | "at">} ring @param {number} now */
  isLate(conv, { call, at }, now) {
    // The time is optional.
    const seemsLate = typeof at === "number" ? now - at > LATE_AFTER : now - this.#resumedAt < BURST;
    if (!seemsLate) return false;
    const known = this.#first.get(conv);
    const first = known?.call === call ? known : { call, at: now };
    this.#first.set(conv, first);
    // Rings that keep coming are not late: one of the clocks is wrong.
    return now - first.at < BURST;
  }
}
