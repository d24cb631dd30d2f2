// Data: rows that all tabs hold in memory, and the store behind them in IndexedDB.

import { isWritten } from "./side-store.js";
import { WriteQueue } from "./write-queue.js";

/** @import { BotProfile, Conv, Key, Position, Profile, Store } from "../rookery.js" */
/** @import { CallRecord } from "../model/call-record.js" */
/** @import { Cut, Purge } from "../model/deletion.js" */
/** @import { Nickname } from "../model/nickname.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Summary } from "../model/summary.js" */
/** @import { Locks } from "./locks.js" */
/** @import { SideStore } from "./side-store.js" */
/** @import { Failure } from "./write-queue.js" */

/**
 * Message or report that no node has confirmed. `read` marks a report: the `seq` up to which the user has read.
 * `bots`: access of the bots in the group, as the screen has shown it to the author.
 *
 * @typedef {Row & { cid: string, read?: number, bots?: Record<string, string> }} OutboxRow
 */

/**
 * Session of this device. `clockAhead`: time by which the device's clock was ahead when the token was issued.
 *
 * @typedef {{ user: string, device: string, token: string, urls: string[], clockAhead?: number }} SessionRow
 */

/**
 * Row to write, or to delete without `row`. `conv` names the conversation of a deleted row, if it is to be shown without it.
 * `sent` is the confirmed form of an own message, and `isLocal` says that this device wrote it. `isNew` says that no node
 * can know the `cid` of an unsent message.
 *
 * @typedef {{ table: string, key: Key, row?: any, conv?: Conv, sent?: Row, isLocal?: boolean, isNew?: boolean }} Change
 */

/**
 * Owner of the data. `changed` shows changes, before their write. `announce` tells the other tabs that a write begins, and
 * returns the function that tells them of its end.
 *
 * @typedef {object} Observer
 * @property {(changes: Change[]) => void} changed
 * @property {() => (changes: Change[]) => void} announce
 * @property {{ report(source: unknown, failure?: Failure): void }} storageState
 */

export class Data {
  /**
   * - `people`: profiles, with their tag and the time of their request. Groups are stored by their conversation.
   * - `nicknames`: the user's own names for other users.
   * - `requests`: conversations that are message requests.
   * - `drafts`: unsent text of each conversation.
   * - `replies`: `mid` of the message that the draft of a conversation answers. Under `quote CONV`: group and `mid` of a private reply.
   * - `edits`: begun edit of each conversation.
   * - `calls`: records of calls.
   * - `self`: `session`, `position`, `log`, `holes`, `settings`, `blocked`, `allKnown`, `clockAhead`, `streamAfter`, `deletionHints`, the drafts of stories, the marks of migrations,
   *   and the records of `model/withdrawal.js`.
   * - `talks`, `floors`, `revisions`, `deleted`, `cuts`, `purges`: see `messages/tables.js`.
   *
   * @type {{ talks: Map<string, Summary>, outbox: Map<string, OutboxRow>,
   *   people: Map<string, Profile & { at: number, tag?: string, icon?: string, bot?: BotProfile }>,
   *   drafts: Map<string, string>, floors: Map<string, number>, requests: Map<Conv, true>, self: Map<string, any>,
   *   deleted: Map<string, Conv>, cuts: Map<string, Cut[]>, purges: Map<string, Purge>, replies: Map<string, string>,
   *   revisions: Map<string, number>, edits: Map<string, { mid: string, body: string }>, calls: Map<string, CallRecord>,
   *   nicknames: Map<string, Nickname> }}
   */
  tables = {
    talks: new Map(),
    outbox: new Map(),
    people: new Map(),
    nicknames: new Map(),
    requests: new Map(),
    drafts: new Map(),
    replies: new Map(),
    edits: new Map(),
    floors: new Map(),
    self: new Map(),
    deleted: new Map(),
    cuts: new Map(),
    purges: new Map(),
    revisions: new Map(),
    calls: new Map(),
  };
  /** Changes that are shown, but not stored yet, oldest first. @type {Set<Change[]>} */
  unstored = new Set();
  /** Returns the changes of indexes that are stored with a change. @type {(change: Change) => Change[]} */
  indexChanges = () => [];
  /** After a logout, any access would create the erased database again. */
  isClosed = false;
  /** Number of times that the outbox was read. */
  outboxLoads = 0;
  #observer;
  /** Tables that have changed during each running `load`. @type {Set<Set<string>>} */
  #loads = new Set();
  #queue;

  /**
   * @param {Store} [store] Missing while no user is signed in.
   * @param {Observer} [observer]
   * @param {{ side?: SideStore, locks?: Locks }} [browser] For the database that the tabs of a browser share. `side` keeps
   *   unsent messages while it is full.
   */
  constructor(store, observer, { side, locks } = {}) {
    this.store = store;
    this.side = side;
    this.locks = locks;
    this.#observer = observer;
    this.#queue = store && new WriteQueue(store, (failure) => observer?.storageState.report(this, failure));
  }

  /** Whether the end of the page would lose a text of the user. */
  get hasUnsaved() {
    return [...this.unstored].some((changes) => changes.some((change) => change.row && isWritten(change)));
  }

  /** Whether the file of a message is not uploaded yet. */
  get isUploading() {
    return [...this.tables.outbox.values()].some(({ progress, refusal }) => progress !== undefined && !refusal);
  }

  /** Resolves when all writes so far have ended. */
  get idle() {
    return this.#queue?.idle;
  }

  /** @returns {SessionRow | undefined} */
  get session() {
    return this.tables.self.get("session");
  }

  /** @returns {Position | undefined} */
  get position() {
    return this.tables.self.get("position");
  }

  /**
   * Era of the present log, and its newest event when this device began to follow it. Version 0.7.0 has stored that number as
   * `repeatedUpTo`, and has set `head` to 0 after that event.
   *
   * @returns {{ era: number, head: number, repeatedUpTo?: number }}
   */
  get log() {
    return this.tables.self.get("log") ?? { era: 0, head: 0 };
  }

  /** Time by which the clock of this device was ahead of the cluster's at the last connection. @returns {number} */
  get clockAhead() {
    return this.tables.self.get("clockAhead") ?? 0;
  }

  /** Users whom the user has blocked. @returns {readonly string[]} */
  get blocked() {
    return this.tables.self.get("blocked") ?? [];
  }

  get era() {
    return this.log.era;
  }

  /** Reads tables that are held in memory. @param {readonly string[]} [names] Default: all. @returns {Promise<void>} */
  async load(names = Object.keys(this.tables)) {
    if (this.isClosed) return;
    /** @type {Set<string>} */
    const changed = new Set();
    this.#loads.add(changed);
    const unstored = [...this.unstored];
    const reads = names.map(async (table) => (await this.store?.read(table, { from: "", to: "\uffff" })) ?? []);
    let loaded;
    try {
      loaded = await Promise.all(reads);
    } finally {
      this.#loads.delete(changed);
    }
    // The rows that were read can lack these changes.
    if (names.some((table) => changed.has(table))) return this.load(names);
    // All tables change at once, so that no action misses an unsent message in between.
    for (const [i, table] of names.entries()) this.#fill(table, /** @type {[string, any][]} */ (loaded[i]));
    if (names.includes("outbox")) this.outboxLoads++;
    const kept = [this.side?.changes ?? [], ...unstored].flat();
    this.#set(kept.filter(({ table }) => names.includes(table)));
    // Ids begin with their time. A message that has waited for space can be older than a stored one.
    this.#fill(
      "outbox",
      [...this.tables.outbox].sort(([a], [b]) => (a < b ? -1 : 1)),
    );
  }

  /**
   * Shows all rows, and writes all or none. Waits while the store is full. Resolves with false if it has given up.
   *
   * @param {Change[]} changes
   * @param {AbortSignal} [signal] Gives up the wait.
   */
  async commit(changes, signal) {
    const rows = [...changes, ...changes.flatMap(this.indexChanges)].map(({ table, key, row }) => ({
      table,
      key,
      row: row !== undefined && table in this.tables ? [key, row] : row,
    }));
    this.unstored.add(changes);
    // An aborted write can stay in the queue for long. An update that took its rows for stored would not write them.
    const forget = () => this.unstored.delete(changes);
    signal?.addEventListener("abort", forget);
    let isKept = false;
    const publish = this.#observer?.announce();
    try {
      this.apply(changes);
      if (await this.#write(rows, { signal, divert: () => (isKept = !!this.side?.keep(changes)) }))
        this.side?.drop(changes);
      else if (isKept) this.#removeLater(rows);
      else return false;
    } finally {
      signal?.removeEventListener("abort", forget);
      forget();
    }
    publish?.(changes);
    return true;
  }

  /** The side store only hides removed rows, whose texts must also leave the database. @param {Change[]} rows */
  #removeLater(rows) {
    const removals = rows.filter(({ row }) => row === undefined);
    if (removals.length) void this.#write(removals);
  }

  /** @param {Parameters<WriteQueue["write"]>} given */
  async #write(...given) {
    try {
      return await this.#queue?.write(...given);
    } catch (error) {
      // The store can never take these rows. They must not stop all later ones.
      console.warn("rookery: cannot store messages:", error);
      return true;
    }
  }

  /** Shows changes that any tab stores. @param {Change[]} changes */
  apply(changes) {
    for (const changed of this.#loads) for (const { table } of changes) changed.add(table);
    this.#set(changes);
    this.#observer?.changed(changes);
  }

  /** Reports a store that does not answer, as a failed write does. Resolves when it works. */
  async probe() {
    await this.#queue?.write([]);
  }

  /** Gives up the writes that wait for space. */
  close() {
    this.isClosed = true;
    this.#queue?.close();
  }

  /** @param {string} table @returns {Map<any, any> | undefined} */
  #rowsOf(table) {
    return this.tables[/** @type {"self"} */ (table)];
  }

  /** Keeps the map, which running actions refer to. @param {string} table @param {[string, any][]} entries */
  #fill(table, entries) {
    const rows = this.#rowsOf(table);
    rows?.clear();
    for (const [key, row] of entries) rows?.set(key, row);
  }

  /** @param {Change[]} changes */
  #set(changes) {
    for (const { table, key, row } of changes) {
      if (row === undefined) this.#rowsOf(table)?.delete(key);
      else this.#rowsOf(table)?.set(key, row);
    }
  }
}
