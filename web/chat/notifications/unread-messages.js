// Unread messages: the service worker reads the newest pages of one chat from a node, and decrypts what a notification shows.

import { answeredIdOf, concerns, isSilent, project } from "../../client/internal.js";
import { Preview } from "../../e2ee/notification-preview.js";
import { readSnapshot } from "../../e2ee/row-snapshot.js";
import { isUnreadable } from "../messages/message-text.js";
import { databaseOf, readMessages, readRows } from "./device-rows.js";
import { LINES_MAX } from "./tray-rules.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Cut, Nodes, Row, SessionRow } from "../../client/internal.js" */
/** @import { Device } from "./device-rows.js" */
/**
 * Rule for the messages that count.
 *
 * @typedef {object} Filter
 * @property {number} readUpTo
 * @property {readonly string[]} blocked
 * @property {{ n?: number }} [passed] Set in a muted group. Only messages that concern the user count. The entry `n` of
 *   the push also does if it replies to an unknown message. Otherwise its push can be older than the mute.
 */

/** Sizes of the pages in which the newest messages and their invitation are looked for. */
const PAGES = [20, 200, 200, 200, 200, 200];
/** Number of the author's silent messages about a message that are read. One of them can be an edit. */
const NOTES = 10;

export class UnreadMessages {
  /** Messages of the pages so far, oldest first. @type {Row[]} */
  #rows = [];
  #pages = 0;
  /** Entry before which the next page ends. 0 after the last page. @type {number | undefined} */
  #before;
  #device;
  #session;
  #nodes;
  #conv;

  /** @param {Device} device @param {SessionRow} session @param {Nodes} nodes @param {Conv} conv */
  constructor(device, session, nodes, conv) {
    this.#device = device;
    this.#session = session;
    this.#nodes = nodes;
    this.#conv = conv;
  }

  /** Newest entry of the pages. */
  get newest() {
    return this.#rows.at(-1)?.n ?? 0;
  }

  /** Ids of the erased messages in the pages. */
  get erased() {
    return this.#rows.flatMap((row) => (this.#project(row).erased ? (row.mid ?? []) : []));
  }

  /** Returns the ids of the erased messages among the newest ones. */
  async findErased() {
    await this.#readPage(0);
    return this.erased;
  }

  /** Whether the pages have all messages after an entry. @param {number} n */
  reaches(n) {
    return this.#before !== undefined && this.#before <= n + 1;
  }

  /** Returns unread messages as the node has them, oldest first. Reads until it has one, or is at entry `n`. @param {Filter} filter @param {number} n */
  async find(filter, n) {
    while (await this.#readPage(n)) {
      const unread = await this.#select(filter);
      if (unread.length) return this.#withoutDeleted(unread);
    }
    return [];
  }

  /**
   * Returns the newest of some messages with their content. Empty unless the last one can be decrypted.
   *
   * @param {readonly Row[]} unread @returns {Promise<import("./notification-text.js").Unread[]>}
   */
  async open(unread) {
    const { user, stored, inReadTime } = this.#device;
    const preview = new Preview(this.#session, this.#nodes, async (prefixes) => {
      const copy = await inReadTime(readSnapshot(`${databaseOf(user)} seal`, prefixes));
      if (!copy) throw new Error("the keys cannot be read");
      return copy;
    });
    const wanted = unread.slice(-LINES_MAX);
    const notes = wanted.flatMap(({ mid, from }) =>
      this.#rows.filter((row) => isSilent(row) && row.reply_to === mid && row.from === from).slice(-NOTES),
    );
    // The invitation can be on an older page, unless a tab has opened it.
    do {
      const opened = await preview.open(this.#conv, [...wanted, ...notes], this.#rows);
      const messages = wanted.map(({ seq, mid }, index) => {
        const relations = opened.slice(wanted.length).filter((note) => note.reply_to === mid);
        return { seq, message: this.#project(opened[index], relations) };
      });
      if (!messages.slice(-1).some(({ message }) => isUnreadable(message))) return messages;
    } while (await this.#readPage(stored.position?.n ?? 0));
    return [];
  }

  /** Returns false if no further page has messages after entry `n`. @param {number} n */
  async #readPage(n) {
    if (this.#pages === PAGES.length || this.reaches(n)) return false;
    const given = { conv: this.#conv, limit: PAGES[this.#pages++], before: this.#before };
    const page = await this.#nodes.call("GET /v1/conversations/{conv}/messages", given, this.#session.token);
    this.#rows.unshift(.../** @type {Row[]} */ (page.messages));
    this.#before = page.more ? (page.next ?? 0) : 0;
    return true;
  }

  /** @param {Filter} filter */
  async #select({ readUpTo, blocked, passed }) {
    const { user, inReadTime } = this.#device;
    const isUnread = (/** @type {Row} */ row) =>
      row.from !== user && !blocked.includes(row.from) && row.seq > readUpTo && !isSilent(row);
    const unread = this.#rows.filter((row) => isUnread(row) && !this.#project(row).erased);
    if (!passed) return unread;
    const known = new Map(this.#rows.map((row) => [row.mid, row]));
    const older = unread.flatMap((row) => answeredIdOf(row) ?? []).filter((mid) => !known.has(mid));
    if (older.length)
      for (const row of (await inReadTime(readMessages(user, this.#conv, older))) ?? []) known.set(row.mid, row);
    const mayConcern = (/** @type {Row} */ row) => row.n === passed.n && answeredIdOf(row) && !known.has(row.reply_to);
    return unread.filter((row) => concerns(row, user, known.get(row.reply_to)) || mayConcern(row));
  }

  /** Leaves out the messages that the user has deleted, which the node still counts as unread. @param {Row[]} unread */
  async #withoutDeleted(unread) {
    const { user, inReadTime } = this.#device;
    const keys = unread.map(({ mid = "" }) => /** @type {[string, string]} */ (["deleted", mid]));
    const found = await inReadTime(readRows(user, [["cuts", this.#conv], ...keys]));
    if (!found) throw new Error("the deletions cannot be read");
    const [cuts = [], ...singles] = found;
    return unread.filter(
      ({ n = 0, at }, index) => !singles[index] && !cuts.some((/** @type {Cut} */ cut) => n <= cut.n && at <= cut.at),
    );
  }

  /** @param {Row} row @param {Row[]} [relations] */
  #project(row, relations = []) {
    return project(row, relations, { me: this.#device.user, delivered: 0, read: 0, starred: [] });
  }
}
