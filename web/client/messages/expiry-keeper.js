// Expiry keeper: erases disappearing messages when their time is over, because the nodes' event about it can expire.
// Runs in the tab with the socket. The purger then removes their edits, their files and the encryption's copies.
//
// Never uses the device's date, which can be wrong: it erases only while connected, by the time that this connection has told.

import { endOf } from "../model/row.js";
import { removalOf } from "../outbox/rows.js";
import { stageOf } from "../outbox/stages.js";
import { timerDelay } from "../timer-delay.js";
import { expiriesIn, expiryRemoval, firstExpiries } from "./expiry-index.js";

/** @import { Change } from "../storage/data.js" */
/** @import { Input } from "./inputs.js" */
/** @import { MessageStore } from "./store.js" */
/** @import { Storage } from "./tables.js" */

/** Number of messages in one write. */
const PAGE = 200;
/** Time in which the nodes' event usually does the work, and in which more ends collect. All times are in milliseconds. */
const DELAY = 1_000;
/** Pause after a failure. */
const RETRY_AFTER = 30_000;

export class ExpiryKeeper {
  #messages;
  #data;
  #signal;
  /** Returns the cluster's time. Missing while there is no connection. @type {(() => number) | undefined} */
  #clock;
  /** Whether the present connection has delivered all missed events. */
  #isLive = false;
  /** Cluster's time of the planned run. */
  #dueAt = Infinity;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** @param {MessageStore} messages @param {Storage} data @param {AbortSignal} signal Aborted when this tab loses the socket. */
  constructor(messages, data, signal) {
    this.#messages = messages;
    this.#data = data;
    this.#signal = signal;
  }

  /** @param {(() => number) | undefined} clock Of the new connection. */
  connected(clock) {
    this.disconnected();
    this.#clock = clock;
  }

  disconnected() {
    clearTimeout(this.#timer);
    [this.#clock, this.#isLive, this.#dueAt] = [undefined, false, Infinity];
  }

  /** Called when all missed events are stored. Resolves when reads show the first erasures. */
  caughtUp() {
    this.#isLive = !!this.#clock;
    return this.#run();
  }

  /** Follows the writes of all tabs. @param {Change[]} changes */
  changed(changes) {
    this.#plan(expiriesIn(changes).reduce((first, { end }) => Math.min(first, end), Infinity) + DELAY);
  }

  /** @param {number} at Time of the cluster. */
  #plan(at) {
    if (!this.#clock || !this.#isLive || at >= this.#dueAt) return;
    this.#dueAt = at;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#run(), timerDelay(at - this.#clock()));
  }

  /** Resolves when its write has begun: a full store must not hold up the caller. @returns {Promise<void>} */
  #run() {
    clearTimeout(this.#timer);
    this.#dueAt = Infinity;
    if (!this.#isLive) return Promise.resolve();
    return new Promise((resolve) => {
      this.#eraseDue(resolve)
        .catch((error) => this.#fail(error))
        .finally(resolve);
    });
  }

  /** @param {unknown} error */
  #fail(error) {
    if (this.#signal.aborted) return;
    console.warn("rookery: cannot erase disappearing messages:", error);
    if (this.#clock) this.#plan(this.#clock() + RETRY_AFTER);
  }

  /** Erases the first messages whose time is over, and plans the next run. @param {() => void} onWrite */
  async #eraseDue(onWrite) {
    const first = await firstExpiries(this.#data, PAGE);
    if (!this.#clock || !this.#isLive) return;
    const now = this.#clock();
    const due = first.filter(({ end }) => end <= now);
    // Their event `sent` has expired.
    const sent = [...this.#data.tables.outbox.values()].filter(
      (row) => stageOf(row) === "accepted" && endOf(row) <= now,
    );
    /** @type {Input[]} */
    const inputs = [
      ...due.map(({ conv, mid }) => /** @type {const} */ ({ type: "expiry", conv, mid, now })),
      ...sent.map(({ conv, mid = "", ttl_s }) => /** @type {const} */ ({ type: "erasure", conv, mid, ttl_s })),
    ];
    const more = () => {
      onWrite();
      return [...due.map(expiryRemoval), ...sent.map(removalOf)];
    };
    if (inputs.length && !(await this.#messages.ingest(inputs, { signal: this.#signal, more }))) return;
    this.#plan(due.length === PAGE ? now : (first[due.length]?.end ?? Infinity) + DELAY);
  }
}
