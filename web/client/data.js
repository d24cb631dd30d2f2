// Data: rows that all tabs hold in memory, and the store behind them in IndexedDB.

/** @import { Conv, Key, Position, Profile, Store } from "./rookery.js" */
/** @import { Client } from "./chat.js" */
/** @import { Row } from "./kinds.js" */

/**
 * Entry of the conversation list. Only the tab with the socket writes these rows.
 *
 * @typedef {object} TalkRow
 * @property {Conv} conv
 * @property {number} at Time of the newest message. 0 for a conversation that is not in the list.
 * @property {string} [title]
 * @property {Row} [last]
 * @property {number} unread Unread messages that the cluster has counted.
 * @property {number[]} recent `seq` of all other unread messages.
 * @property {number} received Newest `seq` from the others.
 * @property {number} readUpTo Newest `seq` that the user has read.
 * @property {number} delivered Newest own `seq` that reached the others.
 * @property {number} read Newest own `seq` that the others have read.
 * @property {{ seq: number, muted_until?: number, pinned?: boolean, archived?: boolean, starred?: string[] }} [state]
 */

/**
 * Message or report that no node has confirmed. `read` marks a report: the `seq` up to which the user has read.
 *
 * @typedef {Row & { cid: string, read?: number }} OutboxRow
 */

/** Session of this device. @typedef {{ user: string, device: string, token: string, urls: string[] }} SessionRow */

/**
 * Row to write, or to delete without `row`. `isOld` marks a message of the history. Only the tab that has asked for it
 * shows it. `conv` names the conversation of a deleted row, if it is to be shown without it.
 *
 * @typedef {{ table: string, key: Key, row?: any, isOld?: boolean, conv?: Conv }} Change
 */

export class Data {
  /**
   * - `people`: profiles, with the time of their request. Groups are stored by their conversation.
   * - `drafts`: unsent text of each conversation.
   * - `floors`: number `n` for each conversation. All of its messages from there on are stored on this device.
   * - `self`: `session` and `position`.
   *
   * @type {{ talks: Map<string, TalkRow>, outbox: Map<string, OutboxRow>, people: Map<string, Profile & { at: number, icon?: string }>,
   *   drafts: Map<string, string>, floors: Map<string, number>, self: Map<string, any> }}
   */
  tables = { talks: new Map(), outbox: new Map(), people: new Map(), drafts: new Map(), floors: new Map(), self: new Map() };
  #chat;
  /** Whether rows have changed since `load` began. */
  #hasChanged = false;

  /**
   * @param {Store} [store] Missing while no user is signed in.
   * @param {Pick<Client, "changed" | "post">} [chat] Shows all changes, and tells the other tabs of them.
   */
  constructor(store, chat) {
    this.store = store;
    this.#chat = chat;
  }

  /** @returns {SessionRow | undefined} */
  get session() {
    return this.tables.self.get("session");
  }

  /** Returns an entry of the conversation list. @param {Conv} conv @returns {TalkRow} */
  talk(conv) {
    return this.tables.talks.get(conv)
      ?? { conv, at: 0, unread: 0, recent: [], received: 0, readUpTo: 0, delivered: 0, read: 0 };
  }

  /** @returns {Position | undefined} */
  get position() {
    return this.tables.self.get("position");
  }

  /** Reads the tables that are held in memory. @returns {Promise<void>} */
  async load() {
    const tables = /** @type {Record<string, Map<string, any>>} */ (this.tables);
    this.#hasChanged = false;
    await Promise.all(Object.keys(tables).map(async (table) => {
      tables[table] = new Map(/** @type {[string, any][]} */ (await this.store?.read(table, { from: "", to: "\uffff" })));
    }));
    // The rows that were read can lack these changes.
    if (this.#hasChanged) return this.load();
  }

  /** Shows all rows, and writes all or none. @param {Change[]} changes */
  async commit(changes) {
    this.apply(changes);
    try {
      await this.store?.write(changes.map(({ table, key, row }) =>
        ({ table, key, row: row !== undefined && table in this.tables ? [key, row] : row })));
    } catch (error) {
      // The disk is full, or the browser forbids storage. The chat goes on with the data in memory.
      console.warn("rookery: cannot store messages:", error);
    }
    this.#chat?.post({ changes });
  }

  /** @param {Change[]} changes */
  apply(changes) {
    this.#hasChanged = true;
    for (const { table, key, row } of changes) {
      const rows = /** @type {Map<any, any> | undefined} */ (this.tables[/** @type {"talks"} */ (table)]);
      if (row === undefined) rows?.delete(key);
      else rows?.set(key, row);
    }
    this.#chat?.changed(changes);
  }
}

/** @template T @param {IDBRequest<T>} request @returns {Promise<T>} */
const result = (request) => new Promise((resolve, reject) => {
  request.onsuccess = () => resolve(request.result);
  request.onerror = () => reject(request.error);
});

/** @param {string} name @returns {Store} */
export function indexedDbStore(name) {
  /** @type {Promise<IDBDatabase> | undefined} */
  let opening;

  const open = async () => {
    const request = indexedDB.open(name, 1);
    request.onupgradeneeded = () => request.result.createObjectStore("rows");
    const db = await result(request);
    // Browsers can end a connection at any time, and another tab may erase the database.
    db.onclose = db.onversionchange = () => {
      db.close();
      opening = undefined;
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

  /** @param {string} table @param {Key} key */
  const full = (table, key) => [table].concat(/** @type {any} */ (key));

  return {
    async read(table, { from, to, newestFirst, limit }) {
      const rows = (await begin("readonly")).objectStore("rows");
      let range = IDBKeyRange.bound(full(table, from), full(table, to));
      if (!newestFirst) return result(rows.getAll(range, limit));
      // A cursor reads one row at a time. It only finds the last key that is not wanted.
      const request = rows.openKeyCursor(range, "prev");
      if (limit && await result(request)) {
        request.result?.advance(limit);
        const cursor = await result(request);
        if (cursor) range = IDBKeyRange.bound(cursor.key, full(table, to), true);
      }
      return (await result(rows.getAll(range))).reverse();
    },
    async write(changes) {
      const transaction = await begin("readwrite");
      const rows = transaction.objectStore("rows");
      for (const { table, key, row } of changes) {
        if (row === undefined) rows.delete(full(table, key));
        else rows.put(row, full(table, key));
      }
      // The rows are then stored even if the page closes at once.
      transaction.commit();
      await new Promise((resolve, reject) => {
        transaction.oncomplete = resolve;
        transaction.onabort = () => reject(transaction.error);
      });
    },
    async erase() {
      (await opening)?.close();
      opening = undefined;
      for (const part of ["", " files"]) await result(indexedDB.deleteDatabase(name + part));
    },
  };
}
