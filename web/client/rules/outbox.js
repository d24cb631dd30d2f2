// Outbox: keeps each message until a node accepts or finally refuses it.

import { Backoff, Pause } from "./reconnect.js";

/** @import { Fault, SendRequest } from "./effects.js" */
/** @import { Rules } from "./rules.js" */

/** Reply timeout of the oldest message of a conversation, in milliseconds. Nodes reply sooner, even under overload. */
const REPLY_WAIT = 10_000;

/**
 * Unanswered message.
 *
 * @typedef {object} Pending
 * @property {number} number Position in the order of writing.
 * @property {SendRequest} params
 * @property {string} [request] Id of the last request with this message on this connection. For older requests, only an
 *   acceptance counts.
 * @property {boolean} [wasSent] Whether the message has been sent on any connection.
 */

/**
 * Unanswered messages of one conversation.
 *
 * @typedef {object} Conversation
 * @property {Pending[]} queue Oldest first. The first `inFlight` await a reply on this connection.
 * @property {number} inFlight
 * @property {number} window Number of messages in flight at which sending stops, from 1 to the window of the outbox.
 * @property {number} waitingSince Start of the reply timeout: the last attempt of the oldest message, or the reply to
 *   its predecessor.
 * @property {Backoff} backoff
 * @property {Pause} [pause]
 */

/** @param {Pending} a @param {Pending} b */
const oldestFirst = (a, b) => a.number - b.number;

/** Returns the end of the pause, or else of the reply timeout. @param {Conversation} conversation */
const wakeOf = ({ pause, waitingSince }) => pause?.until ?? waitingSince + REPLY_WAIT;

/**
 * Sends the messages of a conversation in order. After a lost connection, all unanswered ones are resent, oldest first.
 * After a timeout, only the oldest is resent.
 *
 * A later message must not overtake a refused one. So each attempt names its unanswered predecessor, and after a
 * temporary refusal the outbox resends from the refused message on. The window then restarts at one message, and grows
 * by one with each acceptance (slow start).
 */
export class Outbox {
  /** @type {Map<string, Pending>} By `cid`. */
  #pending = new Map();
  /** @type {Map<string, Conversation>} */
  #conversations = new Map();
  #rules;
  #window;
  #count = 0;
  /** Earliest time at which `due` may have work. */
  wake = Infinity;

  /** @param {Rules} rules @param {number} window Maximum number of unanswered messages of a conversation on one connection. */
  constructor(rules, window) {
    this.#rules = rules;
    this.#window = window;
  }

  get size() {
    return this.#pending.size;
  }

  /** Returns an unanswered message. @param {string} cid */
  get(cid) {
    return this.#pending.get(cid);
  }

  /**
   * Returns the `cid` of the previous unanswered message in the same conversation.
   *
   * @param {Pending} pending
   * @returns {string | undefined}
   */
  predecessor(pending) {
    const { queue } = this.#of(pending);
    return queue[queue.indexOf(pending) - 1]?.params.cid;
  }

  /**
   * Adds a message at the end of its conversation.
   *
   * @param {SendRequest} params
   */
  push(params) {
    const pending = { number: ++this.#count, params };
    this.#pending.set(params.cid, pending);
    const conversation = this.#of(pending) ?? {
      queue: [],
      inFlight: 0,
      window: this.#window,
      waitingSince: 0,
      backoff: new Backoff(this.#rules),
    };
    conversation.queue.push(pending);
    this.#conversations.set(params.to, conversation);
  }

  /** Returns the next messages to send, oldest first. @param {Iterable<string>} conversations */
  next(conversations = this.#conversations.keys()) {
    const { now } = this.#rules;
    /** @type {Pending[]} */
    const out = [];
    for (const to of conversations) {
      const conversation = this.#conversations.get(to);
      if (!conversation || conversation.pause) continue;
      if (!conversation.inFlight) conversation.waitingSince = now;
      while (conversation.inFlight < Math.min(conversation.window, conversation.queue.length)) {
        const pending = conversation.queue[conversation.inFlight++];
        pending.wasSent = true;
        this.wake = Math.min(this.wake, wakeOf(conversation));
        out.push(pending);
      }
    }
    return out.sort(oldestFirst);
  }

  /**
   * Removes a message that has never been sent. Returns whether it did.
   *
   * @param {string} cid
   */
  withdraw(cid) {
    const pending = this.#pending.get(cid);
    if (!pending || pending.wasSent) return false;
    this.#remove(pending);
    return true;
  }

  /** Removes a message, even if it has been sent. @param {Pending} pending */
  abandon(pending) {
    this.#remove(pending);
  }

  /** Removes an accepted message. @param {Pending} pending */
  accepted(pending) {
    const conversation = this.#of(pending);
    if (conversation.queue[0] === pending) conversation.backoff.reset();
    if (!conversation.pause && conversation.window < this.#window) conversation.window++;
    this.#remove(pending);
  }

  /**
   * Handles the refusal of a request. Removes the message, or pauses its conversation.
   *
   * @param {Pending} pending
   * @param {string} request
   * @param {Fault} fault
   */
  refused(pending, request, fault) {
    // The message may have been repeated since.
    if (pending.request !== request) return;
    if (!fault.retry) return this.#remove(pending);
    const conversation = this.#of(pending);
    const at = conversation.queue.indexOf(pending);
    // The message already awaits a retry, because an earlier one was refused.
    if (at >= conversation.inFlight) return;
    conversation.inFlight = at;
    if (conversation.pause) return;
    conversation.pause = new Pause(conversation.backoff.next(), fault.retry_after_ms, this.#rules.now);
    conversation.window = 1;
    this.wake = Math.min(this.wake, conversation.pause.until);
  }

  /**
   * Shortens the pause of a conversation, because the application has a new message for it.
   *
   * @param {string} to
   */
  shortenPause(to) {
    const pause = this.#conversations.get(to)?.pause;
    if (!pause) return;
    pause.shorten();
    this.wake = Math.min(this.wake, pause.until);
  }

  /**
   * Resets the state of a lost connection: nothing is in flight, and no conversation pauses. Reduced windows stay,
   * because the next node may be overloaded, too.
   */
  detach() {
    for (const conversation of this.#conversations.values()) {
      conversation.inFlight = 0;
      conversation.pause = undefined;
    }
    for (const pending of this.#pending.values()) pending.request = undefined;
    this.wake = Infinity;
  }

  /** Returns the messages to repeat after a pause, or after a timeout without a reply. */
  due() {
    const { now } = this.#rules;
    if (this.wake > now) return [];
    this.wake = Infinity;
    const again = [];
    const overdue = [];
    for (const [to, conversation] of this.#conversations) {
      if (conversation.pause && conversation.pause.until <= now) {
        conversation.pause = undefined;
        again.push(to);
      }
      if (!conversation.inFlight && !conversation.pause) continue;
      if (wakeOf(conversation) <= now) {
        conversation.waitingSince = now;
        overdue.push(conversation.queue[0]);
      }
      this.wake = Math.min(this.wake, wakeOf(conversation));
    }
    return [...overdue.sort(oldestFirst), ...this.next(again)];
  }

  /** @param {Pending} pending */
  #of({ params }) {
    return /** @type {Conversation} */ (this.#conversations.get(params.to));
  }

  /** @param {Pending} pending */
  #remove(pending) {
    this.#pending.delete(pending.params.cid);
    const conversation = this.#of(pending);
    const at = conversation.queue.indexOf(pending);
    conversation.queue.splice(at, 1);
    if (at === 0) conversation.waitingSince = this.#rules.now;
    if (at < conversation.inFlight) conversation.inFlight--;
    if (!conversation.queue.length) this.#conversations.delete(pending.params.to);
  }
}
