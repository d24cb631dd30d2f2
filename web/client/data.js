// Data: rows that all tabs hold in memory, and the store behind them in IndexedDB.

import { purgesAfter } from "./deletion/rules.js";
import { indexChanges } from "./storage/kind-index.js";
import { lastsAfter } from "./storage/last-messages.js";
import { RecentRows } from "./storage/recent-rows.js";
import { SideStore, isWritten } from "./storage/side-store.js";
import { WriteQueue } from "./storage/write-queue.js";

/** @import { Conv, Key, Position, Profile, Store } from "./rookery.js" */
/** @import { Client } from "./chat.js" */
/** @import { Cut, Purge } from "./deletion/rules.js" */
/** @import { Timer } from "./disappearing/timer.js" */
/** @import { Past, Row } from "./kinds.js" */

/**
 * Entry of the conversation list. Only the tab with the socket writes these rows.
 *
 * @typedef {object} TalkRow
 * @property {Conv} conv
 * @property {number} at Time of the newest message. 0 for a conversation that is not in the list.
 * @property {string} [title]
 * @property {Row} [last]
 * @property {import("./rookery.js").Conversation["reaction"]} [reaction] Newest reaction of another user to a message of this one.
 * @property {string} [deletedLast] Largest `mid` that `last` had when the user deleted it.
 * @property {number} unread Unread messages that the cluster has counted.
 * @property {number[]} recent `seq` of all other unread messages.
 * @property {number} received Newest `seq` from the others.
 * @property {number} readUpTo Newest `seq` that the user has read.
 * @property {number} delivered Newest own `seq` that reached the others.
 * @property {number} read Newest own `seq` that the others have read.
 * @property {{ seq: number, muted_until?: number, pinned?: boolean, archived?: boolean, unread?: boolean, starred?: string[], timer?: Timer }} [state]
 * @property {Timer} [timer] Setting for disappearing messages.
 * @property {string} [owedBy] Set while a participant lacks the timer: the user who repeats it first.
 * @property {number} [missedAt] Time of the last message that has caused a repetition of the timer.
 * @property {number} [stateAt] Time of the message that has set `state`.
 * @property {boolean} [isStateOwed] Whether `state` differs from the last message of this device about it.
 * @property {{ by: string, seq: number, at: number }} [joined] Last addition of the user to the group.
 * @property {Past} [past] Positions in earlier eras.
 * @property {number} [pastUnread] Messages that were unread at the end of their era.
 */

/**
 * Message or report that no node has confirmed. `read` marks a report: the `seq` up to which the user has read.
 *
 * @typedef {Row & { cid: string, read?: number }} OutboxRow
 */

/**
 * Session of this device. `clockAhead`: time by which the device's clock was ahead when the token was issued.
 *
 * @typedef {{ user: string, device: string, token: string, urls: string[], clockAhead?: number }} SessionRow
 */

/**
 * Row to write, or to delete without `row`. `isOld` marks a message of the history. Only the tab that has asked for it adds
 * it to its view, unless it `isMissed`: no page of the nodes may bring it. `conv` names the conversation of a deleted row, if
 * it is to be shown without it. `sent` is the confirmed form of an own message, and `isLocal` says that this device wrote
 * it. `hasOlder`: messages were stored before the first one of `conv`.
 *
 * @typedef {{ table: string, key: Key, row?: any, isOld?: boolean, isMissed?: boolean, conv?: Conv, sent?: Row,
 *   isLocal?: boolean, hasOlder?: boolean }} Change
 */

export class Data {
  /**
   * - `people`: profiles, with the time of their request. Groups are stored by their conversation.
   * - `requests`: conversations that are message requests.
   * - `drafts`: unsent text of each conversation.
   * - `replies`: `mid` of the message that the draft of a conversation answers.
   * - `floors`: number `n` for each conversation. All of its messages from there on are stored on this device.
   * - `self`: `session`, `position`, `log`, `expiring`, `settings`, `blocked`, `clockAhead`, `streamAfter`, `deletionHints` and `editsChecked`.
   * - `deleted`, `cuts`, `purges`: messages that the user has deleted, by `mid` and by conversation. See `deletion/rules.js`.
   *
   * @type {{ talks: Map<string, TalkRow>, outbox: Map<string, OutboxRow>,
   *   people: Map<string, Profile & { at: number, icon?: string, bot?: import("./rookery.js").BotProfile }>,
   *   drafts: Map<string, string>, floors: Map<string, number>, requests: Map<Conv, true>, self: Map<string, any>,
   *   deleted: Map<string, Conv>, cuts: Map<string, Cut[]>, purges: Map<string, Purge>, replies: Map<string, string> }}
   */
  tables = {
    talks: new Map(),
    outbox: new Map(),
    people: new Map(),
    requests: new Map(),
    drafts: new Map(),
    replies: new Map(),
    floors: new Map(),
    self: new Map(),
    deleted: new Map(),
    cuts: new Map(),
    purges: new Map(),
  };
  recent = new RecentRows();
  #chat;
  /** Whether rows have changed since `load` began. */
  #hasChanged = false;
  /** Changes that are shown, but not stored yet. @type {Set<Change[]>} */
  #unstored = new Set();
  #queue;

  /**
   * @param {Store} [store] Missing while no user is signed in.
   * @param {Pick<Client, "changed" | "post" | "storageState">} [chat] Shows all changes, and tells the other tabs of them.
   * @param {SideStore} [side] Keeps unsent messages while the store is full.
   */
  constructor(store, chat, side) {
    this.store = store;
    this.side = side;
    this.#chat = chat;
    this.#queue = store && new WriteQueue(store, (failure) => chat?.storageState.report(this, failure));
  }

  /** Whether the end of the page would lose a text of the user. */
  get hasUnsaved() {
    return [...this.#unstored].some((changes) => changes.some((change) => change.row && isWritten(change)));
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

  /** Returns an entry of the conversation list. @param {Conv} conv @returns {TalkRow} */
  talk(conv) {
    return (
      this.tables.talks.get(conv) ?? {
        conv,
        at: 0,
        unread: 0,
        recent: [],
        received: 0,
        readUpTo: 0,
        delivered: 0,
        read: 0,
      }
    );
  }

  /** @returns {Position | undefined} */
  get position() {
    return this.tables.self.get("position");
  }

  /** Era of the present log, and its newest event when this device began to follow it. @returns {{ era: number, head: number }} */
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

  /** Reads the tables that are held in memory. @returns {Promise<void>} */
  async load() {
    this.#hasChanged = false;
    const loaded = await Promise.all(
      Object.keys(this.tables).map(async (table) => {
        const rows = await this.store?.read(table, { from: "", to: "\uffff" });
        return [table, new Map(/** @type {[string, any][]} */ (rows))];
      }),
    );
    // The rows that were read can lack these changes.
    if (this.#hasChanged) return this.load();
    // All tables change at once, so that no action misses an unsent message in between.
    Object.assign(this.tables, Object.fromEntries(loaded));
    for (const changes of [this.side?.changes ?? [], ...this.#unstored]) this.#set(changes);
    // Ids begin with their time. A message that has waited for space can be older than a stored one.
    this.tables.outbox = new Map([...this.tables.outbox].sort(([a], [b]) => (a < b ? -1 : 1)));
  }

  /**
   * Shows all rows, and writes all or none. Waits while the store is full.
   *
   * @param {Change[]} given
   * @param {AbortSignal} [signal] Gives up the wait.
   */
  commit(given, signal) {
    const merged = given.map((change) => this.recent.merged(change));
    const all = [...merged, ...lastsAfter(this, merged), ...purgesAfter(this, merged)];
    return this.recent.during(() => this.#write(all, signal));
  }

  /** @param {Change[]} changes @param {AbortSignal} [signal] */
  async #write(changes, signal) {
    this.apply(changes);
    const rows = [...changes, ...changes.flatMap(indexChanges)].map(({ table, key, row }) => ({
      table,
      key,
      row: row !== undefined && table in this.tables ? [key, row] : row,
    }));
    let isKept = false;
    this.#unstored.add(changes);
    try {
      if (await this.#queue?.write(rows, { signal, divert: () => (isKept = !!this.side?.keep(changes)) }))
        this.side?.drop(changes);
      else if (!isKept) return;
    } catch (error) {
      // The store can never take these rows. They must not stop all later ones.
      console.warn("rookery: cannot store messages:", error);
    } finally {
      this.#unstored.delete(changes);
    }
    this.#chat?.post({ changes });
  }

  /** @param {Change[]} changes */
  apply(changes) {
    this.#hasChanged = true;
    this.#set(changes);
    this.recent.add(changes);
    this.#chat?.changed(changes);
  }

  /** Reports a store that does not answer, as a failed write does. Resolves when it works. */
  async probe() {
    await this.#queue?.write([]);
  }

  /** Gives up the writes that wait for space. */
  close() {
    this.#queue?.close();
  }

  /** @param {Change[]} changes */
  #set(changes) {
    for (const { table, key, row } of changes) {
      const rows = /** @type {Map<any, any> | undefined} */ (this.tables[/** @type {"talks"} */ (table)]);
      if (row === undefined) rows?.delete(key);
      else rows?.set(key, row);
    }
  }
}

/** @template T @param {IDBRequest<T>} request @returns {Promise<T>} */
const result = (request) =>
  new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });

/**
 * @param {string} name
 * @param {() => void} [onClosed] Called when the browser has ended the connection, for example to delete the database.
 * @returns {Store}
 */
export function indexedDbStore(name, onClosed) {
  /** @type {Promise<IDBDatabase> | undefined} */
  let opening;
  /** Transaction that further reads can still join. @type {Promise<IDBTransaction> | undefined} */
  let reading;

  const open = async () => {
    const request = indexedDB.open(name, 1);
    request.onupgradeneeded = () => request.result.createObjectStore("rows");
    const db = await result(request);
    // Browsers can end a connection at any time, and another tab may erase the database.
    db.onclose = db.onversionchange = (/** @type {Event} */ { type }) => {
      db.close();
      opening = undefined;
      if (type === "close") onClosed?.();
    };
    return db;
  };

  /** @param {IDBTransactionMode} mode */
  const begin = (mode) => {
    const attempt = async () => (await (opening ??= open())).transaction("rows", mode);
    return attempt().catch(() => {
      opening = undefined;
      return attempt();
    });
  };

  /** Returns one transaction for all reads that begin together: each transaction costs more than its request. */
  const beginRead = () =>
    (reading ??= begin("readonly")
      .then((transaction) => {
        // A failed request would otherwise abort the others.
        transaction.onerror = (event) => event.preventDefault();
        return transaction;
      })
      .finally(() => (reading = undefined)));

  /** @param {string} table @param {Key} key */
  const full = (table, key) => [table].concat(/** @type {any} */ (key));

  return {
    async read(table, { from, to, newestFirst, limit }) {
      const rows = (await beginRead()).objectStore("rows");
      let range = IDBKeyRange.bound(full(table, from), full(table, to));
      if (!newestFirst) return result(rows.getAll(range, limit));
      // A cursor reads one row at a time. It only finds the last key that is not wanted.
      const request = rows.openKeyCursor(range, "prev");
      if (limit && (await result(request))) {
        request.result?.advance(limit);
        const cursor = await result(request);
        if (cursor) range = IDBKeyRange.bound(cursor.key, full(table, to), true);
      }
      return (await result(rows.getAll(range))).reverse();
    },
    async write(changes) {
      // Later reads must see these rows.
      reading = undefined;
      const transaction = await begin("readwrite");
      const rows = transaction.objectStore("rows");
      try {
        for (const { table, key, row } of changes) {
          if (row === undefined) rows.delete(full(table, key));
          else rows.put(row, full(table, key));
        }
      } catch (error) {
        transaction.abort();
        throw error;
      }
      // The rows are then stored even if the page closes at once.
      transaction.commit();
      await new Promise((resolve, reject) => {
        transaction.oncomplete = resolve;
        transaction.onabort = () => reject(transaction.error);
      });
    },
    async erase() {
      new SideStore(name).erase();
      (await opening)?.close();
      opening = undefined;
      // The encryption may not have loaded yet, so its keys and texts are deleted here, too.
      for (const part of ["", " files", " seal"]) await result(indexedDB.deleteDatabase(name + part));
    },
  };
}
