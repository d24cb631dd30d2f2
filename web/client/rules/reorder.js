// Reorder buffer: puts numbered events in order, and acknowledges them.

/** @import { Frame, Position } from "./effects.js" */
/** @import { Rules } from "./rules.js" */

/** Time to wait for missing events before they are requested again, in milliseconds. */
const GAP_WAIT = 500;
/** Maximum number of times that the wait doubles between two `pull` requests, which gives 8 s. */
const DOUBLINGS_MAX = 4;
/** Time to wait for further events, so that one acknowledgement covers them all. */
const ACK_WAIT = 20;
/** Number of stored events that are acknowledged without waiting. */
const ACK_EVERY = 64;
/** Maximum number of events kept behind a gap. Others are dropped and requested again. */
const HELD_MAX = 1_024;

/** @param {number} n @param {string} epoch @param {number} [mark] @returns {Position} */
export const positionOf = (n, epoch, mark) => ({ n, epoch, ...(mark !== undefined && { mark }) });

/** Returns each event once, in the order of `n`. Acknowledges only stored events. */
export class ReorderBuffer {
  #rules;
  /** @type {string | undefined} */
  #epoch;
  #last;
  #stored;
  #acked = 0;
  /** @type {Map<number, Frame>} Events behind a gap. */
  #held = new Map();
  /** @type {Map<number, number | undefined>} Marks of the stored event and of those after it, oldest first. */
  #marks = new Map();
  /** Received event for which the node has sent another one. 0 if there is none. */
  #replaced = 0;
  #head = 0;
  /** Newest event in order at the last suspicious `pong`. */
  #stuckAt = -1;
  #pullAt = Infinity;
  /** Number of `pull` requests since the last event in order, at most `DOUBLINGS_MAX`. */
  #pulls = 0;
  #ackAt = Infinity;

  /** @param {Rules} rules @param {Position} [resume] */
  constructor(rules, resume) {
    this.#rules = rules;
    this.#epoch = resume?.epoch;
    this.#last = this.#stored = resume?.n ?? 0;
    this.#marks.set(this.#stored, resume?.mark);
  }

  /**
   * Position at which the next connection resumes.
   *
   * @returns {Position | undefined}
   */
  get position() {
    // The position of a replaced event makes the node begin a new log.
    const n = Math.max(this.#stored, this.#replaced);
    return this.#epoch === undefined ? undefined : positionOf(n, this.#epoch, this.#marks.get(n));
  }

  /** Notices an event that has the number of a received one, but another mark. @param {Frame} event */
  detectRollback({ n = 0, mark }) {
    const isOther = mark !== undefined && mark !== (this.#marks.get(n) ?? mark);
    if (isOther) this.#replaced = n;
    return isOther;
  }

  /**
   * Starts on a new connection. Returns whether the stored position is lost.
   *
   * @param {{ epoch: string, n: number, head: number, reason?: string }} welcome
   */
  attach({ epoch, n, head, reason }) {
    const isFirst = this.#epoch === undefined;
    const isLost = !isFirst && (epoch !== this.#epoch || n > this.#last || !!reason);
    if (isFirst || isLost) {
      this.#last = this.#stored = n;
      this.#held.clear();
      this.#marks.clear();
    }
    // The last acknowledgement may have been lost with the old connection, so the client repeats it.
    this.#acked = 0;
    this.#ackAt = this.#stored ? this.#rules.now + ACK_WAIT : Infinity;
    this.#pullAt = Infinity;
    this.#pulls = 0;
    this.#stuckAt = -1;
    this.#replaced = 0;
    this.#head = head;
    this.#epoch = epoch;
    return isLost;
  }

  /** Stops all timers after the connection is lost. */
  detach() {
    this.#ackAt = this.#pullAt = Infinity;
  }

  /**
   * Adds an event. Returns the events that are in order after it.
   *
   * @param {number} n
   * @param {Frame} frame
   */
  arrive(n, frame) {
    /** @type {Frame[]} */
    const ready = [];
    if (n <= this.#last || this.#held.has(n)) return ready;
    this.#head = Math.max(this.#head, n);
    if (n > this.#last + 1) {
      if (this.#held.size < HELD_MAX) this.#held.set(n, frame);
      this.#pullIn(GAP_WAIT);
      return ready;
    }
    for (let next = /** @type {Frame | undefined} */ (frame); next; next = this.#held.get(this.#last + 1)) {
      ready.push(next);
      this.#held.delete(++this.#last);
      this.#marks.set(this.#last, next.mark);
    }
    this.#pulls = 0;
    // If another gap is left, it gets the full time to close.
    this.#pullAt = this.#held.size ? this.#rules.now + GAP_WAIT : Infinity;
    return ready;
  }

  /**
   * Handles a `caught_up` event: the node has sent all events up to `n`.
   *
   * @param {number} n
   */
  caughtUp(n) {
    this.#head = Math.max(this.#head, n);
    if (n > this.#last) this.#pullIn(GAP_WAIT);
  }

  /**
   * Handles a `pong` event. If two in a row name a newer event although everything is acknowledged, events were lost.
   *
   * @param {number} head
   */
  pong(head) {
    this.#head = Math.max(this.#head, head);
    if (head <= this.#last || this.#acked !== this.#last || this.#held.size) this.#stuckAt = -1;
    else if (this.#stuckAt === this.#last) this.#pullIn(0);
    else this.#stuckAt = this.#last;
  }

  /**
   * Marks all events up to `n` as stored. An acknowledgement follows.
   *
   * @param {number} n
   */
  store(n) {
    n = Math.min(n, this.#last);
    if (n <= this.#stored) return;
    while (this.#stored < n) this.#marks.delete(this.#stored++);
    this.#ackAt = Math.min(this.#ackAt, this.#rules.now + (n - this.#acked < ACK_EVERY ? ACK_WAIT : 0));
  }

  /**
   * Returns the number to acknowledge, if any. Also used for pings.
   *
   * @returns {number | undefined}
   */
  takeAck() {
    this.#ackAt = Infinity;
    if (this.#stored > this.#acked) return (this.#acked = this.#stored);
  }

  /** Sends the acknowledgement that is due, if any. */
  acknowledge() {
    const n = this.takeAck();
    if (n) this.#rules.tell("ack", { n });
  }

  /**
   * Repeats the last acknowledgement. The node refused a request without an id, which may have been an `ack`.
   *
   * @param {number} [wait] Minimum that the node requires.
   */
  repeatAck(wait = 0) {
    if (!this.#stored) return;
    const until = this.#rules.now + wait;
    this.#acked = 0;
    this.#ackAt = this.#ackAt === Infinity ? until : Math.max(until, this.#ackAt);
  }

  /** Acknowledges events if it is time. Returns the number after which events are missing, if it is time to request them. */
  due() {
    const { now } = this.#rules;
    if (this.#ackAt <= now) this.acknowledge();
    if (this.#pullAt > now) return;
    // The reply may be lost, too. Retries back off, because a slow node answers them all.
    this.#pulls = Math.min(this.#pulls + 1, DOUBLINGS_MAX);
    this.#pullAt = this.#last < this.#head ? now + GAP_WAIT * 2 ** this.#pulls : Infinity;
    return this.#last;
  }

  /** Returns the time at which the next request is due. */
  wake() {
    return Math.min(this.#ackAt, this.#pullAt);
  }

  /** @param {number} wait */
  #pullIn(wait) {
    if (this.#pullAt === Infinity) this.#pullAt = this.#rules.now + wait;
  }
}
