// Outbox: keeps each message until a node accepts or finally refuses it.

import { Backoff, Pause } from "./reconnect.js";

/** @import { Fault, SendRequest } from "./effects.js" */
/** @import { Rules } from "./rules.js" */

/** Time without a reply after which a message is repeated, in milliseconds. Nodes reply within a few seconds. */
const REPLY_WAIT = 10_000;

/**
 * Unanswered message.
 *
 * @typedef {object} Pending
 * @property {number} number Position in the order of writing.
 * @property {SendRequest} params
 * @property {string} [request] Id of the last request with this message on this connection. For older requests, only an
 *   acceptance counts.
 * @property {number} [sentAt] Time of the last request. Undefined if the message has never been sent.
 */

/**
 * Unanswered messages of one conversation.
 *
 * @typedef {object} Conversation
 * @property {Pending[]} queue Oldest first. The first `inFlight` have been sent on this connection.
 * @property {number} inFlight
 * @property {number} window Maximum of `inFlight`. After a refusal, the first message goes alone.
 * @property {Backoff} backoff
 * @property {Pause} [pause]
 */

/**
 * Sends the messages of a conversation in order. After a lost connection, a temporary refusal or a timeout, all
 * unanswered ones are repeated, oldest first.
 *
 * After a refusal, a later message must not overtake the refused one. So the outbox repeats the whole conversation, and
 * the first message goes alone until it is accepted.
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
      while (conversation.inFlight < Math.min(conversation.window, conversation.queue.length)) {
        const pending = conversation.queue[conversation.inFlight++];
        pending.sentAt = now;
        out.push(pending);
      }
    }
    if (out.length && this.wake === Infinity) this.wake = now + REPLY_WAIT;
    return out.sort((a, b) => a.number - b.number);
  }

  /**
   * Removes a message that has never been sent. Returns whether it did.
   *
   * @param {string} cid
   */
  withdraw(cid) {
    const pending = this.#pending.get(cid);
    if (!pending || pending.sentAt !== undefined) return false;
    this.#remove(pending);
    return true;
  }

  /** Removes an accepted message. @param {Pending} pending */
  accepted(pending) {
    const conversation = this.#of(pending);
    if (conversation.queue[0] === pending) {
      conversation.backoff.reset();
      conversation.window = this.#window;
    }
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

  /** Resets the state of a lost connection: nothing is in flight, and no conversation pauses. */
  detach() {
    for (const conversation of this.#conversations.values()) {
      conversation.inFlight = 0;
      conversation.pause = undefined;
      conversation.window = this.#window;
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
    for (const [to, conversation] of this.#conversations) {
      if (!conversation.inFlight && !conversation.pause) continue;
      const at = conversation.pause?.until ?? (conversation.queue[0].sentAt ?? now) + REPLY_WAIT;
      if (at > now) this.wake = Math.min(this.wake, at);
      else {
        conversation.pause = undefined;
        conversation.inFlight = 0;
        again.push(to);
      }
    }
    return this.next(again);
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
    if (at < conversation.inFlight) conversation.inFlight--;
    if (!conversation.queue.length) this.#conversations.delete(pending.params.to);
  }
}
