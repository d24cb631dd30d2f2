// Socket claim: the tab with the newest version takes the socket, so that no feature has to ask what that tab can do.
//
// Promises: no takeover while any tab is busy, as during a call. A tab that has lost the socket to an older one leaves it
// there until it wakes, comes to the front or needs it. So two tabs never fight.

import { whileFrozen } from "../storage/freeze.js";

/** Version of this library, as in `package.json`. */
export const VERSION = "0.8.0";

/** Lock that the tabs of the web chat share during calls and other work that must not be disturbed. */
export const BUSY_LOCK = "rookery busy";

/** Interval in which a tab checks whether the others are still busy, in milliseconds. */
const CHECK_EVERY = 3_000;

export class SocketClaim {
  /** Whether the last tab that has reported its socket is older than this one. */
  isLeaderOlder = false;
  #isYielding = false;
  #isTaking = false;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #take;

  /** @param {() => Promise<void>} take Takes the socket. @param {AbortSignal} closed */
  constructor(take, closed) {
    this.#take = take;
    const wake = () => void this.insist();
    const options = { capture: true, signal: closed };
    globalThis.addEventListener?.("resume", wake, options);
    globalThis.addEventListener?.("visibilitychange", () => globalThis.document?.hidden || wake(), options);
    closed.addEventListener("abort", () => {
      this.isLeaderOlder = false;
      clearTimeout(this.#timer);
    });
  }

  /** The tab with the socket has stated its version. @param {string} [version] */
  heard(version = "0") {
    this.isLeaderOlder = version.localeCompare(VERSION, "en", { numeric: true }) < 0;
    if (this.isLeaderOlder) void this.#takeIfDue();
    else this.#isYielding = false;
  }

  /** This tab has got the socket. */
  gained() {
    this.isLeaderOlder = false;
  }

  /** Another tab has taken the socket, perhaps because this one was too slow. */
  lost() {
    this.isLeaderOlder = false;
    this.#isYielding = true;
  }

  /** Takes the socket from an older tab, even from one that has taken it from this one. */
  insist() {
    this.#isYielding = false;
    return this.#takeIfDue();
  }

  get #isDue() {
    return this.isLeaderOlder && !this.#isYielding && !whileFrozen();
  }

  async #takeIfDue() {
    if (!this.#isDue || this.#isTaking || !navigator.locks) return;
    clearTimeout(this.#timer);
    this.#isTaking = true;
    try {
      const { held = [] } = await navigator.locks.query();
      if (!this.#isDue) return;
      if (held.some(({ name }) => name === BUSY_LOCK)) this.#timer = setTimeout(() => this.#takeIfDue(), CHECK_EVERY);
      else await this.#take();
    } finally {
      this.#isTaking = false;
    }
  }
}
