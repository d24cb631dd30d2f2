// History: stores pages of the nodes' history, as far as a view or an export needs them.

import { END, isContent, isSameEra, isSilent, timeOf } from "../model/row.js";

/** @import { Calls, Conv } from "../rookery.js" */
/** @import { Page } from "../messages/inputs.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Host } from "./host.js" */
/** @typedef {Omit<Calls["GET /v1/conversations/{conv}/messages"]["given"], "conv">} PageRange */
/** Messages of a page, and the continuation that the node has named. @typedef {{ rows: Row[], more: boolean, next?: number }} Stored */
/**
 * Older end of a range of stored messages without a hole. `time`: that of its oldest message. `n`: number from which on the
 * nodes have no further message before the range's end.
 *
 * @typedef {{ time: string, n: number }} Start
 */

/** Number of messages in a request. */
const PAGE = 50;
/** Largest `limit` that nodes accept. */
export const PAGE_MAX = 200;

/** Start of the empty range after the newest message. @type {Start} */
export const NEWEST = { time: END, n: Infinity };

export class History {
  #host;

  /** @param {Pick<Host, "user" | "data" | "messages" | "requests" | "call" | "unseal">} host */
  constructor(host) {
    this.#host = host;
  }

  /** Loads a page from the nodes, and stores it. @param {Conv} conv @param {PageRange} range @returns {Promise<Stored>} */
  async fetch(conv, range) {
    const { data, messages } = this.#host;
    const isEarly = !data.position;
    const page = await this.#host.call("GET /v1/conversations/{conv}/messages", { conv, ...range });
    return messages === this.#host.messages ? this.store(conv, range, page, isEarly) : { rows: [], more: false };
  }

  /** Stores the first messages from a time on. @param {Conv} conv @param {number} at */
  async fetchSince(conv, at) {
    const { messages } = this.#host;
    const page = await this.#host.call("GET /v1/conversations/{conv}/messages", {
      conv,
      after: 0,
      since_ms: Math.max(at, 0),
      limit: PAGE,
    });
    if (messages === this.#host.messages) await this.add(conv, /** @type {Row[]} */ (page.messages));
  }

  /**
   * Stores a page of the nodes.
   *
   * @param {Conv} conv @param {PageRange} range @param {Calls["GET /v1/conversations/{conv}/messages"]["ok"]} page
   * @param {boolean} [isEarly] Whether the log of this device can begin later than the page ends.
   * @returns {Promise<Stored>}
   */
  async store(conv, { before = Infinity, after }, page, isEarly) {
    const { messages, user } = this.#host;
    // The conversation with oneself also has the settings of all others.
    const isCleared = after === undefined && conv !== `u:${user}` && messages.isClearedBefore(conv, page.next ?? 0);
    const { more, next } = isCleared ? { more: false, next: undefined } : page;
    const covered =
      after === undefined
        ? { from: more ? next : 0, to: before }
        : { from: after && after + 1, to: more ? (next ?? 0) + 1 : before };
    const rows = await this.add(conv, /** @type {Row[]} */ (page.messages), {
      ...covered,
      isCleared,
      trimmed: page.trimmed,
      earlyHead: isEarly ? page.n : undefined,
    });
    return { rows, more, next };
  }

  /**
   * Decrypts and stores messages of the nodes. Returns those that are not deleted.
   *
   * @param {Conv} conv @param {Row[]} given @param {Omit<Page, "type" | "conv" | "rows">} [page]
   * @param {AbortSignal} [signal]
   */
  async add(conv, given, page, signal) {
    const { data, messages, user } = this.#host;
    const deletions = messages.hintedDeletions();
    // Settings and invitations stay in force. The encryption would ask for the texts of other deleted messages.
    const isWanted = (/** @type {Row} */ row) =>
      !deletions.has({ ...row, era: data.era }) || (isSilent(row) && !row.reply_to);
    const rows = await this.#host.unseal(given.filter(isWanted));
    // These messages can bring their conversation into the list.
    const requests = await this.#host.requests.find(
      rows.some((row) => isContent(row) && row.from !== user) ? [conv] : [],
    );
    await messages.ingest([{ type: "page", conv, rows, ...page }], { signal, more: () => requests });
    return rows;
  }

  /**
   * Extends a range by about `count` older messages. Returns its new start, which has the same time if there are none.
   *
   * @param {Conv} conv @param {Start} start @param {number} count @param {boolean} [isLocal] Whether to ask no node.
   * @returns {Promise<Start>}
   */
  async extendBack(conv, { time, n }, count, isLocal) {
    const { data, messages } = this.#host;
    for (;;) {
      // Other stored messages can have holes between them.
      const from = Math.min(n, messages.completeFrom(conv));
      const stored = await messages.before(conv, count, time);
      const rows = from ? stored.filter((row) => isSameEra(row, data) && (row.n ?? 0) >= from) : stored;
      if (rows.length || !from || isLocal) return { time: timeOf(rows.at(-1)?.mid) || time, n };
      const limit = Math.min(Math.max(count, PAGE), PAGE_MAX);
      const { more, next = 0 } = await this.fetch(conv, { ...(from < Infinity && { before: from }), limit });
      n = more ? next : 0;
    }
  }

  /** Returns the time up to which about `count` messages follow a stored one without a hole. `END` if these are all. @param {Row} row @param {number} count */
  async extendForward(row, count) {
    const { data, messages } = this.#host;
    const { conv, mid } = row;
    let end = END;
    /** @type {Set<string>} */
    const times = new Set();
    for (let after = isSameEra(row, data) ? row.n : undefined; after && after + 1 < messages.completeFrom(conv);) {
      const { rows, more, next } = await this.fetch(conv, { after, limit: count });
      for (const other of rows.filter(isContent)) times.add(timeOf(other.mid));
      // The next page can have further messages with the newest time.
      end = more ? ([...times].sort().at(-2) ?? "") : END;
      after = end <= timeOf(mid) ? next : undefined;
    }
    if (end <= timeOf(mid)) end = END;
    // A backup can have brought many messages that the nodes no longer have.
    const stored = await messages.after(conv, count, timeOf(mid));
    const last = timeOf(stored.at(-1)?.mid);
    return last && last < end && (await messages.after(conv, 1, last)).length ? last : end;
  }

  /** Returns a message of the nodes, without storing it. @param {string} mid @returns {Promise<Row | undefined>} */
  async find(mid) {
    const { data, messages } = this.#host;
    const deletions = messages.hintedDeletions();
    if (deletions.hasId(mid)) return;
    const row = /** @type {Row | undefined} */ (
      await this.#host.call("GET /v1/messages/{mid}", { mid }).catch((error) => {
        if (error.code !== "not_found") throw error;
      })
    );
    return row && !deletions.has({ ...row, era: data.era }) ? (await this.#host.unseal([row]))[0] : undefined;
  }
}
