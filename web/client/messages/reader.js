// Message reader: the stored messages and summaries of a device. No read returns a message that the user has deleted.

import { END, isSilent, timeOf } from "../model/row.js";
import { emptySummary } from "../model/summary.js";
import { isUnreadAt, isUnseen } from "../model/unread.js";
import { Deletions } from "./deletions.js";
import { keysOfKind, rowsOfKind } from "./kind-index.js";
import { merge } from "./merge.js";
import { isIndexOutdated } from "./released-counts.js";
import { KEYS, LAST, rangeOf, readAt, readPages, readRows } from "./tables.js";
import { findEntries, readEntries } from "./unread-index.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Summary } from "../model/summary.js" */
/** @import { Kind } from "./kind-index.js" */
/** @import { Storage } from "./tables.js" */
/** Message with its relations. @typedef {{ row: Row, relations: Row[] }} Entry */

/** Number of rows that are read at once. */
const PAGE = 500;

export class MessageReader {
  /** @param {Storage} data */
  constructor(data) {
    /** @protected */
    this.data = data;
  }

  /** @param {Conv} conv @returns {Summary} */
  summary(conv) {
    return this.data.tables.talks.get(conv) ?? emptySummary(conv);
  }

  /** Whether the chat has ended. All reads then return nothing. */
  get isClosed() {
    return this.data.isClosed;
  }

  get summaries() {
    return [...this.data.tables.talks.values()];
  }

  /** Conversations of which anything is stored. */
  get conversations() {
    const { talks, floors } = this.data.tables;
    return /** @type {Conv[]} */ ([...new Set([...talks.keys(), ...floors.keys()])]);
  }

  /** Returns the number from which on all messages of a conversation are stored. 0: the nodes have no others. @param {Conv} conv */
  completeFrom(conv) {
    return this.data.tables.floors.get(conv) ?? Infinity;
  }

  /** Whether an earlier release has written a conversation last. @param {Conv} conv */
  isOutdated(conv) {
    const { talks, revisions } = this.data.tables;
    return talks.has(conv) && isIndexOutdated(this.summary(conv), revisions.get(conv));
  }

  /** Returns the index entries of those messages that are unread. @param {Conv} conv @param {readonly Pick<Row, "mid">[]} rows */
  unreadAmong(conv, rows) {
    return this.#entriesAmong(conv, rows, isUnreadAt);
  }

  /** Returns the ids of those messages that concern the user, and have not been on the screen. @param {Conv} conv @param {readonly Pick<Row, "mid">[]} rows */
  async unseenAmong(conv, rows) {
    return (await this.#entriesAmong(conv, rows, isUnseen)).flatMap((entry) => entry?.mid ?? []);
  }

  /** @param {Conv} conv @param {readonly Pick<Row, "mid">[]} rows @param {typeof isUnseen} isWanted */
  async #entriesAmong(conv, rows, isWanted) {
    const mids = rows.flatMap(({ mid }) => mid ?? []);
    const entries =
      mids.length && this.summary(conv).unreadPages ? await findEntries(this.data, conv, mids) : undefined;
    return rows.map(({ mid = "" }) => {
      const entry = entries?.get(mid);
      return entry && isWanted(entry, this.summary(conv), this.data.era) ? entry : undefined;
    });
  }

  /** Returns the id of the oldest message that concerns the user, and has not been on the screen. @param {Conv} conv */
  async firstUnseen(conv) {
    const summary = this.summary(conv);
    const head = summary.unreadPages?.find(({ unseen }) => unseen);
    const entries = head ? await readEntries(this.data, conv, head) : [];
    return entries.find((entry) => isUnseen(entry, summary, this.data.era))?.mid;
  }

  /** Returns the ids of the messages that the newest unread replies answer, if these were not stored. @param {Conv} conv */
  async unknownAnswered(conv) {
    const heads = this.summary(conv).unreadPages?.filter(({ replies }) => replies) ?? [];
    const pages = await Promise.all(heads.slice(-2).map((head) => readEntries(this.data, conv, head)));
    return [...new Set(pages.flat().flatMap(({ answered }) => answered ?? []))];
  }

  get deletions() {
    return new Deletions(this.data);
  }

  /** Returns the deletions by which the history of the nodes is filtered. @param {string} [epoch] Present log, for a device without a position. */
  hintedDeletions(epoch) {
    return new Deletions(this.data, { withHints: true, epoch });
  }

  /** Whether the user has deleted all that the nodes have before a number. @param {Conv} conv @param {number} n */
  isClearedBefore(conv, n) {
    const cut = this.hintedDeletions().presentCut(conv);
    return !!cut && n <= cut.n + 1;
  }

  /** Whether the present log has taken a message or a change from the log before it. @param {Pick<Row, "conv" | "n" | "at">} row */
  isRepetition({ conv, n = 0, at }) {
    const { era, head, repeatedUpTo = head } = this.data.log;
    return n <= repeatedUpTo && at <= (this.summary(conv).past?.[era - 1]?.at ?? 0);
  }

  /** Returns a message. @param {Conv} conv @param {string} mid @returns {Promise<Row | undefined>} */
  async find(conv, mid) {
    const rows = this.#visible(await readAt(this.data, "messages", conv, [timeOf(mid)]));
    return rows.find((row) => row.mid === mid);
  }

  /** Whether a message is erased or deleted. @param {Conv} conv @param {string} mid */
  async isGone(conv, mid) {
    const key = KEYS.erasures({ conv, mid });
    const erasures = await readRows(this.data, "erasures", { from: key, to: key });
    const row = await this.find(conv, mid);
    return row ? !!row.erased : erasures.length > 0 || this.deletions.mayHave(mid, conv);
  }

  /** Returns a message or a relation. Without its kind, it can be either. @param {Pick<Row, "conv" | "mid" | "kind" | "reply_to">} header */
  async findAny(header) {
    const { conv, mid = "", kind, reply_to: target } = header;
    const message = kind?.[0] === "." && target ? undefined : await this.find(conv, mid);
    if (message || !target || (kind && kind[0] !== ".")) return message;
    const key = KEYS.notes(header);
    return this.#visible(await readRows(this.data, "notes", { from: key, to: key })).at(0);
  }

  /** The same for many rows, with few reads. @param {readonly Row[]} rows @returns {Promise<(Row | undefined)[]>} */
  async findAll(rows) {
    const convs = [...new Set(rows.map(({ conv }) => conv))];
    const timesIn = (/** @type {Conv} */ conv) => rows.flatMap((row) => (row.conv === conv ? timeOf(row.mid) : []));
    const found = await Promise.all(convs.map((conv) => readAt(this.data, "messages", conv, timesIn(conv))));
    const messages = new Map(this.#visible(found.flat()).map((row) => [`${row.conv} ${row.mid}`, row]));
    return Promise.all(
      rows.map((row) => messages.get(`${row.conv} ${row.mid}`) ?? (isSilent(row) ? this.findAny(row) : undefined)),
    );
  }

  /**
   * Returns about `count` messages before a time, newest first. A page ends only between two times, so that the time of its last
   * message asks for the next one. An empty page means that there are none.
   *
   * @param {Conv} conv @param {number} count @param {string} [time] As `timeOf` returns it.
   */
  before(conv, count, time = END) {
    return this.#page(conv, count, time, true);
  }

  /** The same after a time, oldest first. @param {Conv} conv @param {number} count @param {string} [time] */
  after(conv, count, time = "") {
    return this.#page(conv, count, time, false);
  }

  /** @param {Conv} conv @param {number} count @param {string} time @param {boolean} newestFirst @returns {Promise<Row[]>} */
  async #page(conv, count, time, newestFirst) {
    for (;;) {
      const [from, to] = newestFirst ? ["", time] : [time && time + END, END];
      let rows = await readRows(this.data, "messages", {
        from: [conv, from],
        to: [conv, to],
        limit: count + 1,
        newestFirst,
      });
      if (rows.length <= count) return this.#visible(rows);
      const cut = timeOf(rows[count].mid);
      rows = rows.filter(({ mid }) => timeOf(mid) !== cut);
      if (!rows.length) rows = await readRows(this.data, "messages", { ...rangeOf(conv, cut, cut), newestFirst });
      const visible = this.#visible(rows);
      if (visible.length) return visible;
      time = timeOf(rows.at(-1)?.mid ?? cut);
    }
  }

  /** Returns the messages between two times, including both. @param {Conv} conv @param {string} from @param {string} to */
  async entriesBetween(conv, from, to) {
    return this.#entries((table) => readRows(this.data, table, rangeOf(conv, from, to)));
  }

  /** Returns the messages with some times. @param {Conv} conv @param {readonly string[]} times */
  async entriesAt(conv, times) {
    return this.#entries((table) => readAt(this.data, table, conv, times));
  }

  /** Returns a message with its relations. @param {Conv} conv @param {string} mid */
  async entry(conv, mid) {
    return (await this.entriesAt(conv, [timeOf(mid)])).find(({ row }) => row.mid === mid);
  }

  /** Adds their relations to messages of one conversation. @param {Row[]} rows */
  async withRelations(rows) {
    const times = rows.map(({ mid }) => timeOf(mid));
    return entriesOf(rows, rows.length ? await readAt(this.data, "notes", rows[0].conv, times) : []);
  }

  /** Returns the relations of one id, which need not be that of a message. @param {Conv} conv @param {string} mid */
  relations(conv, mid) {
    return readRows(this.data, "notes", { from: [conv, mid], to: [conv, mid, LAST] });
  }

  /** @param {(table: "messages" | "notes") => Promise<Row[]>} read */
  async #entries(read) {
    const [rows, relations] = await Promise.all([read("messages"), read("notes")]);
    return entriesOf(this.#visible(rows), relations);
  }

  /** Returns the messages of all conversations, and then all relations, page by page. */
  async *all() {
    for (const table of /** @type {const} */ (["messages", "notes"])) {
      for await (const rows of readPages(this.data, table, { from: "", to: LAST, limit: PAGE }))
        yield this.#visible(rows);
    }
  }

  /** Returns the keys of the rows of an indexed kind. Their second part begins with the time of the message. @param {Kind} kind @param {Conv} [conv] Default: all. */
  keysOfKind(kind, conv) {
    return keysOfKind(this.data, kind, conv);
  }

  /** Returns the rows for such keys. @param {Kind} kind @param {string[][]} keys */
  async rowsOfKind(kind, keys) {
    return this.#visible(await rowsOfKind(this.data, kind, keys));
  }

  /** Leaves out deleted rows. Earlier releases can have stored a message at two places. @param {Row[]} rows */
  #visible(rows) {
    const { deletions } = this;
    /** @type {Map<string, Row>} */
    const distinct = new Map();
    for (const row of rows) {
      const id = `${row.conv} ${row.mid}`;
      const other = distinct.get(id);
      if (!deletions.has(row)) distinct.set(id, other ? merge(other, row) : row);
    }
    return [...distinct.values()];
  }
}

/** @param {Row[]} rows @param {Row[]} relations @returns {Entry[]} */
function entriesOf(rows, relations) {
  const entries = new Map(rows.map((row) => [row.mid, /** @type {Entry} */ ({ row, relations: [] })]));
  for (const relation of relations) entries.get(relation.reply_to)?.relations.push(relation);
  return [...entries.values()];
}
