// Shown summaries: the stored ones, without the messages whose time is over. Only a connected device erases these.

import { endOf } from "../model/row.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Summary } from "../model/summary.js" */
/** @import { Local } from "./projector.js" */

export class ShownSummaries {
  #local;
  #changed;
  /** Shown form of stored summaries. @type {WeakMap<Summary, Summary>} */
  #shown = new WeakMap();
  /** Stored summaries whose next form is being read. @type {WeakSet<Summary>} */
  #reading = new WeakSet();

  /** @param {Local} local @param {(conv: Conv) => void} changed Called when a read has ended. */
  constructor(local, changed) {
    this.#local = local;
    this.#changed = changed;
  }

  /** @param {Conv} conv @returns {Summary} */
  get(conv) {
    const { messages, data } = this.#local;
    const stored = messages.summary(conv);
    const now = Date.now() - data.clockAhead;
    if (this.nextEnd(conv) <= Date.now()) {
      this.#read(stored, now).catch((error) => console.warn("rookery: cannot hide disappeared messages:", error));
    }
    const shown = this.#shown.get(stored) ?? stored;
    return shown.last && endOf(shown.last) <= now ? { ...shown, last: undefined } : shown;
  }

  /** Returns the device's time at which the next shown or counted message disappears. Infinity during a read. @param {Conv} conv */
  nextEnd(conv) {
    const { messages, data } = this.#local;
    const stored = messages.summary(conv);
    if (this.#reading.has(stored)) return Infinity;
    const { last, unreadPages = [] } = this.#shown.get(stored) ?? stored;
    const ends = unreadPages.reduce((first, { end = Infinity }) => Math.min(first, end), Infinity);
    return Math.min(ends, last ? endOf(last) : Infinity) + data.clockAhead;
  }

  /** @param {Summary} stored @param {number} now */
  async #read(stored, now) {
    const { messages } = this.#local;
    this.#reading.add(stored);
    this.#shown.set(stored, await messages.withoutExpired(stored, now));
    this.#reading.delete(stored);
    if (messages === this.#local.messages) this.#changed(stored.conv);
  }
}
