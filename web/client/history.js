// History: messages of one conversation, from the store of this device and from the cluster.

import { Deletions } from "./deletion/rules.js";
import { timerIn } from "./disappearing/timer.js";
import { isSilent, isUnreadable, placeOf, project, timeOf } from "./kinds.js";
import { mergedState } from "./lists/settings.js";

/** @import { Calls, Conv, Message } from "./rookery.js" */
/** @import { Client } from "./chat.js" */
/** @import { TalkRow } from "./data.js" */
/** @import { Context, Row } from "./kinds.js" */

/** End of the range of all texts. */
const LAST = "\uffff";
/** Number of messages in a request. */
const PAGE = 50;
/** Largest `limit` that nodes accept. */
const PAGE_MAX = 200;

/** Base of a conversation. */
export class History {
  /**
   * Silent messages by the `mid` of their target, and by their own.
   *
   * @type {Map<string | undefined, Map<string | undefined, Row>>}
   */
  #notes = new Map();

  /** @param {Client} chat @param {Conv} conv */
  constructor(chat, conv) {
    this.chat = chat;
    this.conv = conv;
  }

  /** All messages from this number on are stored on this device. */
  get floor() {
    return this.chat.tables.floors.get(this.conv) ?? Infinity;
  }

  /** Settings of the conversation, also those that are not sent yet. @returns {NonNullable<TalkRow["state"]>} */
  get state() {
    const { data, tables } = this.chat;
    let state = data.talk(this.conv).state ?? { seq: 0 };
    for (const { kind, body, client, refusal } of tables.outbox.values()) {
      const next = kind === ".state" && !refusal && JSON.parse(body ?? "");
      if (next?.conv === this.conv) state = mergedState(state, next, client?.changed);
    }
    return state;
  }

  /** @returns {Context} */
  get context() {
    const { data, user } = this.chat;
    const { delivered, read, past } = data.talk(this.conv);
    return {
      me: user,
      delivered,
      read,
      era: data.era,
      past,
      clockAhead: data.clockAhead,
      blocked: data.blocked,
      starred: this.state.starred ?? [],
    };
  }

  /** @param {Row} row @returns {Message} */
  project(row) {
    const unsent = [...this.chat.tables.outbox.values()].filter(
      (note) => row.mid && note.reply_to === row.mid && isSilent(note) && !note.refusal,
    );
    return project(row, [...this.notesOf(row), ...unsent], this.context);
  }

  /** Returns the silent messages about a message that was read from the store. @param {Row} row */
  notesOf({ mid }) {
    return [...(this.#notes.get(mid)?.values() ?? [])];
  }

  /** Adds a silent message. @param {Row} note */
  note(note) {
    const notes = this.#notes.get(note.reply_to) ?? new Map();
    // An older read can end after the decryption.
    if (!isUnreadable(note) || !notes.has(note.mid)) this.#notes.set(note.reply_to, notes.set(note.mid, note));
  }

  /**
   * Returns the messages before another one, in any order. Without another one, returns the newest. An empty list means
   * that there are none.
   *
   * @param {Row | undefined} row
   * @param {number} count
   */
  async rowsBefore(row, count) {
    const limit = Math.min(Math.max(count, PAGE), PAGE_MAX);
    let n = row?.n ?? Infinity;
    for (;;) {
      // Another task can lower the floor during the read.
      const { floor } = this;
      if (n >= floor) {
        const page = (await this.storedBefore(row, count)).filter((other) => (other.n ?? 0) >= floor);
        if (page.length || !floor) return page;
        n = floor;
      }
      const { rows, more, next = 0 } = await this.fetch({ ...(n < Infinity && { before: n }), limit });
      if (n < this.floor && (rows.length || !more)) return rows;
      n = next;
    }
  }

  /** Returns the messages of this device before another one, or its newest ones. Newest first. @param {Row | undefined} row @param {number} count */
  storedBefore(row, count) {
    const { data } = this.chat;
    const deletions = new Deletions(data);
    // The range contains its end. Deleted messages are stored until their purge.
    const isWanted = (/** @type {Row} */ other) =>
      other.mid !== row?.mid && !deletions.has(other) && !data.recent.hasMoved(other);
    return data.recent.during(async () => {
      for (let end = row; ;) {
        const range = { to: end ? placeOf(end) : LAST, limit: count + 1, newestFirst: true };
        // The floor moves before the store has the messages above it.
        const page = await this.withNotes(data.recent.completed(await this.#read(range), this.conv, range));
        const rows = page.filter(isWanted);
        if (rows.length || page.length <= Math.max(count, 1)) return rows;
        end = page.at(-1);
      }
    });
  }

  /** Whether the user has deleted all that the cluster has before a number. @param {number} n */
  isClearedBefore(n) {
    const { conv, chat } = this;
    const cut = new Deletions(chat.data, { withHints: true }).presentCut(conv);
    // The conversation with oneself also has the settings of all others.
    return !!cut && n <= cut.n + 1 && conv !== `u:${chat.user}`;
  }

  /** Returns a message of this device. @param {string} mid */
  async storedRow(mid) {
    const time = timeOf(mid);
    return (await this.stored({ from: time, to: `${time}~` })).find((row) => row.mid === mid);
  }

  /** The same with one read, which does not load the silent messages about it. @param {string} mid */
  async storedRowAlone(mid) {
    const time = timeOf(mid);
    return (await this.#read({ from: time, to: `${time}~` })).find((row) => row.mid === mid);
  }

  /**
   * Returns messages of this device.
   *
   * @param {{ from?: string, to?: string, newestFirst?: boolean, limit?: number }} range Places, as `placeOf` returns
   *   them. The range contains its end.
   */
  async stored(range) {
    return this.withNotes(await this.#read(range));
  }

  /** @param {Parameters<History["stored"]>[0]} range */
  async #read({ from = "", to = LAST, ...options }) {
    const range = { from: [this.conv, from], to: [this.conv, to], ...options };
    return /** @type {Row[]} */ (await this.chat.data.store?.read("messages", range));
  }

  /** Loads the silent messages about some messages, and returns the latter. @param {Row[]} rows */
  async withNotes(rows) {
    const { store } = this.chat.data;
    const mids = rows.map(({ mid = "" }) => mid).sort();
    if (mids.length) {
      const notes = await store?.read("notes", {
        from: [this.conv, mids[0]],
        to: [this.conv, mids[mids.length - 1], LAST],
      });
      for (const note of /** @type {Row[]} */ (notes)) this.note(note);
    }
    return rows;
  }

  /**
   * Loads a page from the cluster, and stores it.
   *
   * @param {Omit<Calls["GET /v1/conversations/{conv}/messages"]["given"], "conv">} range
   */
  async fetch(range) {
    const { conv, chat } = this;
    const { data } = chat;
    return data.recent.during(async () =>
      this.storePage(range, await chat.call("GET /v1/conversations/{conv}/messages", { conv, ...range }), data),
    );
  }

  /**
   * Stores a page of the cluster.
   *
   * @param {Parameters<History["fetch"]>[0]} range @param {Calls["GET /v1/conversations/{conv}/messages"]["ok"]} page
   * @param {Client["data"]} data Data of the user who has asked for the page.
   * @returns {Promise<{ rows: Row[], more: boolean, next?: number }>}
   */
  async storePage(range, page, data) {
    const { conv, chat } = this;
    const isCleared = !range.after && this.isClearedBefore(page.next ?? 0);
    const { more, next } = isCleared ? { more: false, next: undefined } : page;
    const inbox = chat.inbox();
    // Newer pages can have had edits of the cleared messages.
    if (isCleared) inbox.purge(conv);
    const deletions = new Deletions(data, { withHints: true });
    const isKept = (/** @type {Row} */ row) => !deletions.has({ ...row, era: data.era });
    // Settings and invitations stay in force. The encryption would ask for the texts of other deleted messages.
    const rows = /** @type {Row[]} */ (page.messages).filter((row) => isKept(row) || (isSilent(row) && !row.reply_to));
    await chat.unseal(rows);
    for (const row of rows) {
      inbox.message(row, true);
      if (isSilent(row)) this.note(row);
    }
    // The page may continue the part that is complete.
    if (!range.after && (range.before ?? Infinity) >= this.floor) inbox.put("floors", conv, more ? next : 0);
    await data.commit(inbox.changes);
    const shown = rows.filter(
      (row) => isKept(row) && (!isSilent(row) || row.change || timerIn(row)?.isRepeated === false),
    );
    return { rows: shown, more, next };
  }

  reset() {
    this.#notes.clear();
  }
}
