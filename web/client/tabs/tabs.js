// Tabs: one tab of a browser has the socket. The others send their requests to it.

import { offline } from "../network/http.js";
import { Answers } from "../live.js";
import { SocketClaim, VERSION } from "./socket-claim.js";
import { whileFrozen } from "../storage/freeze.js";
import { acquireLock } from "../storage/web-lock.js";
import { timerDelay } from "../timer-delay.js";

/** @import { Client } from "../chat.js" */
/** @import { Frame } from "../rules/effects.js" */
/** @import { Change } from "../storage/data.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "data" | "handleNotice" | "lead" | "leader" | "reload" | "replaced">} Host
 */

/**
 * Notice or request to the other tabs of the same user. All values can be cloned. `writing` announces a write, and `written`
 * comes with its `changes`. `fault` is the reason for `isEnd`. `link` comes with the `version` of the tab that has the socket.
 *
 * @typedef {{ writing?: number, written?: number, changes?: Change[], frame?: Frame, link?: any, version?: string, isNew?: boolean, isEnd?: boolean, claim?: boolean, reconnect?: boolean,
 *   delayed?: ConvFault, undone?: ConvFault, story?: object, nodes?: { urls: string[], silent: string[] },
 *   attention?: import("./attention.js").TabReport, fault?: import("../network/http.js").Fault,
 *   opened?: import("../rookery.js").Conv, storage?: { failure?: import("../storage/write-queue.js").Failure }, ask?: number,
 *   request?: Request, answer?: number, ok?: unknown, err?: any }} Notice
 */

/** @typedef {{ conv: string, fault: import("../network/http.js").Fault }} ConvFault */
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
  #closing = new AbortController();
  #newest = new SocketClaim(() => this.claim(true), this.#closing.signal);
  /** Ends the wait for the socket's lock, or releases it. */
  #endClaim = () => {};
  #timer;
  /** Announced writes of other tabs, with `outboxLoads` at that time. @type {Map<number, { timer: ReturnType<typeof setTimeout>, loads: number }>} */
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
      else if (notice.writing) {
        const timer = setTimeout(() => this.#missed(notice.writing), NOTICE_WAIT);
        this.#writes.set(notice.writing, { timer, loads: chat.data.outboxLoads });
      } else {
        const isLate = !!notice.written && this.#writes.get(notice.written)?.loads !== chat.data.outboxLoads;
        this.#forget(notice.written);
        // With `elsewhere`, a takeover would take the device from another program.
        if (notice.link && !this.isLeader)
          this.#newest.heard(notice.link.state === "elsewhere" ? VERSION : notice.version);
        chat.handleNotice(notice, isLate);
      }
    };
    this.#timer = setInterval(() => this.#check(), CHECK_EVERY);
    this.claim();
  }

  get #isClosed() {
    return this.#closing.signal.aborted;
  }

  #forget(id = 0) {
    clearTimeout(this.#writes.get(id)?.timer);
    this.#writes.delete(id);
  }

  /** @param {number} [id] */
  #missed(id) {
    this.#forget(id);
    void this.#chat.reload();
  }

  /** @param {Notice} notice */
  post(notice) {
    if (!this.#isClosed) this.#channel.postMessage(notice.link ? { ...notice, version: VERSION } : notice);
  }

  /** Waits for the socket, or takes it from another tab. */
  async claim(steal = false) {
    if (this.isLeader || this.#isClosed) return;
    if (!navigator.locks) {
      // The newest tab has the socket.
      this.post({ claim: true });
      return this.#lead();
    }
    this.#endClaim();
    const waiting = new AbortController();
    this.#endClaim = () => waiting.abort();
    const lock = await acquireLock(this.#channel.name, { signal: waiting.signal, steal }).catch(() => {
      // This tab has closed, or has made another claim.
    });
    if (!lock || waiting.signal.aborted) return lock?.release();
    if (lock.lost.aborted) return this.#resign();
    this.#endClaim = lock.release;
    lock.lost.addEventListener("abort", () => this.#resign());
    this.#lead();
  }

  /** The tab with the socket has not carried out a request. One of an older version keeps it while any tab is busy. */
  claimFromUnable() {
    return this.#newest.isLeaderOlder ? this.#newest.insist() : this.claim(true);
  }

  /** The browser is freezing this tab, or another one has taken the lock. */
  #resign() {
    if (this.#isClosed) return;
    this.isLeader = false;
    this.#chat.lead(false);
    this.#newest.lost();
    if (whileFrozen()) this.#chat.handleNotice({ link: { state: "connecting" } });
    void this.claim();
  }

  #lead() {
    this.isLeader = true;
    this.#newest.gained();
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
    setTimeout(() => this.#answers.settle(id, { err: offline().fault }), timerDelay(wait));
    this.post({ ask: id, request });
    return this.#answers.wait(id);
  }

  async #check() {
    if (this.isLeader || globalThis.document?.hidden || !navigator.locks) return;
    // A missing answer counts as a frozen tab.
    const delay = await this.request(["delay"], ANSWER_WAIT).catch(() => Infinity);
    if (delay > FROZEN_AFTER) void this.claim(true);
  }

  close() {
    this.#closing.abort();
    this.#endClaim();
    this.#channel.close();
    clearInterval(this.#timer);
    for (const id of this.#writes.keys()) this.#forget(id);
  }
}
