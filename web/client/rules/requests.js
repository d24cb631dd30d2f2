// Requests: their ids, the unanswered ones, and the queue of the application's requests.

import { Backoff } from "./reconnect.js";

/** @import { Fault, Frame } from "./effects.js" */
/** @import { Rules } from "./rules.js" */

/** Time for all attempts of a request with retries, in milliseconds. */
const RETRY_TIME = 60_000;
/** Maximum number of requests that wait for a connection or may be repeated. */
const QUEUED_MAX = 1_024;
/** Maximum number of unanswered requests. */
const UNANSWERED_MAX = 65_536;

/** Error of a request that was sent once, on a connection that is lost. */
const LOST = { code: "unavailable", message: "connection lost before the reply", retry: true };

/**
 * Queued request of the application.
 *
 * @typedef {object} QueuedRequest
 * @property {string} op
 * @property {unknown} d
 * @property {number} notBefore Time of the next attempt. `Infinity` while the request is unanswered.
 * @property {number} deadline `Infinity` for a request without retries.
 * @property {Backoff} backoff
 * @property {Fault} err Error of the last attempt.
 */

/**
 * Requests of the application without retries get one attempt. The others are repeated after a lost connection and after
 * a temporary refusal, for one minute. They keep no order: the application waits for a reply if it needs one.
 */
export class Requests {
  #rules;
  /** Functions that get the reply, by the id of the request. @type {Map<string, ((reply: Frame) => void) | undefined>} */
  #unanswered = new Map();
  /** @type {Map<number, QueuedRequest>} By the ticket. Requests without retries leave when they are sent. */
  #queue = new Map();
  #lastId = 0;
  #lastTicket = 0;

  /** @param {Rules} rules */
  constructor(rules) {
    this.#rules = rules;
  }

  get isWaiting() {
    return this.#unanswered.size > 0;
  }

  get isFull() {
    return this.#queue.size >= QUEUED_MAX || this.#unanswered.size >= UNANSWERED_MAX;
  }

  /**
   * Sends a frame, and returns its id.
   *
   * @param {string} op
   * @param {unknown} d
   * @param {(reply: Frame) => void} [listener] Gets the reply, or an empty frame if the connection is lost before.
   */
  write(op, d, listener) {
    const id = `${++this.#lastId}`;
    this.#unanswered.set(id, listener);
    this.#rules.effects.push({ do: "write", frame: { id, op, d } });
    return id;
  }

  /** Handles a reply. @param {string} re @param {Frame} reply */
  handleReply(re, reply) {
    const listener = this.#unanswered.get(re);
    this.#unanswered.delete(re);
    listener?.(reply);
  }

  /** Handles the loss of the connection. */
  detach() {
    for (const id of this.#unanswered.keys()) this.handleReply(id, {});
  }

  /**
   * Sends a request of the application, or queues it. Returns its ticket.
   *
   * @param {string} op
   * @param {unknown} d
   * @param {boolean | undefined} isRepeatable
   * @param {Fault} [err] Reason to refuse the request.
   */
  request(op, d, isRepeatable, err) {
    const ticket = ++this.#lastTicket;
    if (err) this.#reply(ticket, { err });
    else {
      const deadline = isRepeatable ? this.#rules.now + RETRY_TIME : Infinity;
      this.#queue.set(ticket, { op, d, notBefore: 0, deadline, backoff: new Backoff(this.#rules), err: LOST });
      this.send();
    }
    return ticket;
  }

  /** Sends all requests that are ready, on an open connection. */
  send() {
    const rules = this.#rules;
    if (!rules.isLive) return;
    for (const [ticket, queued] of this.#queue) {
      if (queued.notBefore > rules.now) continue;
      queued.notBefore = Infinity;
      this.write(queued.op, queued.d, ({ re, ok, err }) => {
        // The time for all attempts may be over.
        if (!this.#queue.has(ticket)) return;
        queued.err = err ?? queued.err;
        queued.notBefore = err ? rules.now + Math.max(queued.backoff.next(), err.retry_after_ms ?? 0) : 0;
        if (queued.deadline < Infinity && (!re || (err?.retry && queued.notBefore < queued.deadline))) return;
        this.#queue.delete(ticket);
        this.#reply(ticket, ok ? { ok } : { err: queued.err });
      });
    }
  }

  /** Answers the requests whose time is over, with their last error. @param {number} now `Infinity` for all requests. */
  expire(now) {
    for (const [ticket, { deadline, err }] of this.#queue) {
      if (deadline > now) continue;
      this.#queue.delete(ticket);
      this.#reply(ticket, { err });
    }
  }

  /** @param {number} ticket @param {{ ok?: unknown, err?: Fault }} result */
  #reply(ticket, result) {
    this.#rules.effects.push({ do: "reply", ticket, ...result });
  }

  /** Returns the time of the next deadline or, on an open connection, of the next retry. */
  wake() {
    let at = Infinity;
    for (const { notBefore, deadline } of this.#queue.values()) {
      at = Math.min(at, deadline, this.#rules.isLive ? notBefore : Infinity);
    }
    return at;
  }
}
