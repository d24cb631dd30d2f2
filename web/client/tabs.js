// Tabs: one tab of a browser has the socket. The others send their requests to it.

import { offline } from "./http.js";
import { Answers } from "./live.js";

/** @import { Client } from "./chat.js" */
/** @import { Frame } from "./rules/effects.js" */
/** @import { Change } from "./storage/data.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "handleNotice" | "lead" | "leader" | "reload" | "replaced">} Host
 */

/**
 * Notice or request to the other tabs of the same user. All values can be cloned. `writing` announces a write, and `written`
 * comes with its `changes`.
 *
 * @typedef {{ writing?: number, written?: number, changes?: Change[], frame?: Frame, link?: any, isNew?: boolean, isEnd?: boolean, isReload?: boolean, claim?: boolean,
 *   delayed?: { conv: string, fault: import("./http.js").Fault }, story?: object, nodes?: { urls: string[], silent: string[] },
 *   opened?: import("./rookery.js").Conv, storage?: { failure?: "full" | "failing" }, ask?: number,
 *   request?: Request, answer?: number, ok?: unknown, err?: any }} Notice
 */

/** Request for the tab with the socket. @typedef {[op: string, d?: unknown, isRepeatable?: boolean]} Request */

/** Interval in which a visible tab checks that the tab with the socket is not frozen. All times are in milliseconds. */
const CHECK_EVERY = 3_000;
/** Time for an answer. Frozen tabs answer, too: only their timers stop. */
const ANSWER_WAIT = 1_000;
/** Delay of a timer that shows that a tab is frozen. */
const FROZEN_AFTER = 5_000;
/** Time after which the notice of an announced write counts as missed: its tab may have closed. */
const NOTICE_WAIT = 2_000;

export class Tabs {
  #chat;
  #channel;
  #answers = new Answers();
  #abort = new AbortController();
  #timer;
  /** Announced writes of other tabs. @type {Map<number, ReturnType<typeof setTimeout>>} */
  #writes = new Map();
  isLeader = false;

  /** @param {Host} chat @param {string} name Unique for the user. */
  constructor(chat, name) {
    this.#chat = chat;
    this.#channel = new BroadcastChannel(name);
    this.#channel.onmessage = async ({ data }) => {
      /** @type {Notice} */
      const notice = data;
      if (notice.claim) {
        this.isLeader = false;
        chat.replaced();
      } else if (notice.ask) {
        if (!this.isLeader) return;
        const result = await chat.leader?.request(.../** @type {Request} */ (notice.request)).then(
          (ok) => ({ ok }),
          ({ fault }) => ({ err: fault }),
        );
        this.post({ answer: notice.ask, ...result });
      } else if (notice.answer) this.#answers.settle(notice.answer, notice);
      else if (notice.writing)
        this.#writes.set(
          notice.writing,
          setTimeout(() => this.#missed(notice.writing), NOTICE_WAIT),
        );
      else {
        this.#forget(notice.written);
        chat.handleNotice(notice);
      }
    };
    this.#timer = setInterval(() => this.#check(), CHECK_EVERY);
    this.claim();
  }

  #forget(id = 0) {
    clearTimeout(this.#writes.get(id));
    this.#writes.delete(id);
  }

  /** @param {number} [id] */
  #missed(id) {
    this.#forget(id);
    void this.#chat.reload();
  }

  /** @param {Notice} notice */
  post(notice) {
    if (!this.#abort.signal.aborted) this.#channel.postMessage(notice);
  }

  /** Waits for the socket, or takes it from another tab. */
  async claim(steal = false) {
    const { locks } = navigator;
    if (!locks) {
      // The newest tab has the socket.
      this.post({ claim: true });
      return this.#lead();
    }
    const options = steal ? { steal } : { signal: this.#abort.signal };
    await locks
      .request(this.#channel.name, options, () => {
        this.#lead();
        return new Promise((resolve) => {
          this.#abort.signal.onabort = resolve;
        });
      })
      .catch(() => {
        // The request rejects when this tab closes or loses the lock. The next lines handle the loss.
      });
    // Another tab has taken the lock, because this one was frozen.
    if (this.isLeader && !this.#abort.signal.aborted) {
      this.isLeader = false;
      this.#chat.lead(false);
      this.claim();
    }
  }

  #lead() {
    if (this.isLeader || this.#abort.signal.aborted) return;
    this.isLeader = true;
    this.#chat.lead(true);
  }

  /**
   * Sends a request to the tab with the socket.
   *
   * @param {Request} request
   * @param {number} [wait]
   * @returns {Promise<any>}
   */
  request(request, wait = 60_000) {
    const id = Math.random();
    setTimeout(() => this.#answers.settle(id, { err: offline().fault }), wait);
    this.post({ ask: id, request });
    return this.#answers.wait(id);
  }

  async #check() {
    if (this.isLeader || globalThis.document?.hidden || !navigator.locks) return;
    // A missing answer counts as a frozen tab.
    const delay = await this.request(["delay"], ANSWER_WAIT).catch(() => Infinity);
    if (delay > FROZEN_AFTER && !this.isLeader && !this.#abort.signal.aborted) this.claim(true);
  }

  close() {
    this.#abort.abort();
    this.#channel.close();
    clearInterval(this.#timer);
    for (const id of this.#writes.keys()) this.#forget(id);
  }
}
