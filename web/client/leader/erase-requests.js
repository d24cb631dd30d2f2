// Erase requests: a bot asks the user to erase a message of their direct chat. Runs in the tab with the socket.
//
// Promises: a request is stored in the same write as its event, and stays until a node has answered. Each device of the user
// carries it out, because a repeated `erase` is harmless.

import { botsOf } from "./addressed-messages.js";
import { messageIn } from "../messages/notices.js";
import { isContent, isMid, parse, timeOf, timeText } from "../model/row.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** @import { Frame } from "../rules/effects.js" */
/** @import { Change } from "../storage/data.js" */
/** Part of the chat that this module uses. @typedef {Pick<Client, "data" | "emit" | "link" | "messages" | "requestWithRetry" | "talk" | "user">} Host */
/** Open requests of one conversation: the time of their arrival, by `mid`. @typedef {Record<string, number>} Requests */

const KIND = ".erase-request";
/** Beginning of the keys in the table `self`. The conversation follows. */
const PREFIX = "erase-requests ";

/** Largest age of a message at the time of the request. All times are in milliseconds. */
const AGE_MAX = 48 * 3_600_000;
/** Time for which a request waits for its message. The request can overtake the event `sent`. */
const WAIT_MAX = 3_600_000;
/** Pause after a failure that may pass. */
const RETRY_AFTER = 10_000;
/** Number of open requests in a conversation. A further one replaces the oldest. */
const REQUESTS_MAX = 1_000;

/** Whether an event that is not decrypted yet can be a request. A node can write clear text. @param {Frame} frame */
export const canBeEraseRequest = ({ n, ev, d }) => !!n && ev === "message" && d?.kind === ".mls";

export class EraseRequests {
  #chat;
  #data;
  #signal;
  #isPlanned = false;
  #turn = Promise.resolve();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #retryTimer;

  /** @param {Host} chat @param {AbortSignal} signal */
  constructor(chat, signal) {
    this.#chat = chat;
    this.#data = chat.data;
    this.#signal = signal;
    signal.addEventListener("abort", () => clearTimeout(this.#retryTimer));
  }

  /** Returns the rows that store the requests among decrypted events. @param {readonly Frame[]} frames @returns {Change[]} */
  changesFor(frames) {
    /** @type {Map<Conv, [string, number][]>} */
    const all = new Map();
    for (const { d } of frames) {
      const mid = requestedMid(d, this.#chat.user);
      if (!mid) continue;
      if (!all.has(d.conv)) all.set(d.conv, Object.entries(this.#requestsOf(d.conv)));
      all.get(d.conv)?.push([mid, Date.now()]);
    }
    return [...all].map(([conv, entries]) => changeOf(conv, entries.slice(-REQUESTS_MAX)));
  }

  /** Follows the writes of all tabs. @param {Change[]} changes */
  changed(changes) {
    const isDue = (/** @type {Change} */ change) => {
      const message = messageIn(change);
      if (message) return !!message.mid && message.mid in this.#requestsOf(message.conv);
      return change.table === "self" && !!change.row && `${change.key}`.startsWith(PREFIX);
    };
    if (changes.some(isDue)) this.run();
  }

  /** Carries out the stored requests, if all events are stored. */
  run() {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    this.#turn = this.#turn.then(async () => {
      this.#isPlanned = false;
      for (const key of [...this.#data.tables.self.keys()].filter((each) => each.startsWith(PREFIX)))
        await this.#carryOut(/** @type {Conv} */ (key.slice(PREFIX.length))).catch((error) => this.#retry(error));
    });
  }

  get #isLive() {
    return this.#chat.link.value.state === "live" && !this.#signal.aborted;
  }

  /** @param {Conv} conv @returns {Requests} */
  #requestsOf(conv) {
    return this.#data.tables.self.get(PREFIX + conv) ?? {};
  }

  /** @param {Conv} conv */
  async #carryOut(conv) {
    if (!this.#isLive) return;
    const isBot = Object.hasOwn((await botsOf(this.#chat, conv)) ?? {}, conv.slice(2));
    const done = new Set();
    try {
      for (const [mid, at] of Object.entries(this.#requestsOf(conv)))
        if (!isBot || (this.#isLive && (await this.#erase(conv, mid, at)))) done.add(mid);
    } finally {
      const open = Object.entries(this.#requestsOf(conv)).filter(([mid]) => !done.has(mid));
      if (done.size && !this.#signal.aborted) void this.#data.commit([changeOf(conv, open)], this.#signal);
    }
  }

  /** Returns whether the request is settled. @param {Conv} conv @param {string} mid @param {number} at Time of its arrival. */
  async #erase(conv, mid, at) {
    const row = await this.#chat.messages.find(conv, mid);
    if (!row) return Date.now() > at + WAIT_MAX;
    if (row.from !== this.#chat.user || row.erased || !isContent(row)) return true;
    try {
      await this.#chat.requestWithRetry("erase", { conv, mid });
    } catch (error) {
      if (Object(error).retry || !this.#isLive) throw error;
      // For example, the time for `erase` is over. The user has asked for nothing, and so sees no error.
      console.debug("rookery: a message that a bot has deleted stays:", error);
    }
    return true;
  }

  /** The next connection tries again in any case. @param {unknown} error */
  #retry(error) {
    if (!this.#isLive) return;
    if (!Object(error).retry) return console.warn("rookery: cannot erase a message for a bot:", error);
    clearTimeout(this.#retryTimer);
    this.#retryTimer = setTimeout(() => this.run(), RETRY_AFTER);
  }
}

/** Returns the fresh message that a request of a direct conversation names. @param {Frame["d"]} message @param {string} me @returns {string | undefined} */
function requestedMid({ kind, conv, from, body, at }, me) {
  if (kind !== KIND || from === me || conv !== `u:${from}`) return;
  const mid = parse(body)?.mid;
  return typeof mid === "string" && isMid(mid) && timeOf(mid) >= timeText(at - AGE_MAX) ? mid : undefined;
}

/** @param {Conv} conv @param {[string, number][]} entries @returns {Change} */
const changeOf = (conv, entries) => ({
  table: "self",
  key: PREFIX + conv,
  row: entries.length ? Object.fromEntries(entries) : undefined,
});
