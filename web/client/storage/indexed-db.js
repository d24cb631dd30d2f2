// IndexedDB store: the rows of all tables in one object store, under keys that begin with their table.
//
// A frozen page keeps no transaction open. Its reads are repeated when it wakes. Its writes fail, because their locks are gone.

import { FROZEN, frozenError, onFreeze, watchFreezes, whileFrozen } from "./freeze.js";
import { SideStore } from "./side-store.js";
import { WaitWatch } from "./wait-watch.js";

/** @import { Key, Store } from "../rookery.js" */

/**
 * Transaction of some reads. `writes`: number of writes that had begun before it. `joins`: reads that have joined it later.
 *
 * @typedef {{ rows: IDBObjectStore, writes: number, joins: number, isOver: boolean }} Reading
 */

/** Most reads that join a running transaction. A long series would keep the writes of other tabs waiting. */
const JOINS_MAX = 16;
const CAN_READ_BACKWARDS = "getAllRecords" in (globalThis.IDBObjectStore?.prototype ?? {});

/** @template T @param {IDBRequest<T>} request @returns {Promise<T>} */
const result = (request) =>
  new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });

/** @param {IDBTransaction} transaction */
function abort(transaction) {
  try {
    transaction.abort();
  } catch {
    // The transaction is ending by itself.
  }
}

/**
 * @param {string} name
 * @param {() => void} [onClosed] Called when the browser has ended the connection, for example to delete the database.
 * @param {(failure?: "blocked") => void} [onBlocked] Called when another tab keeps the database, and when that ends.
 * @returns {Store}
 */
export function indexedDbStore(name, onClosed, onBlocked) {
  const waits = new WaitWatch(onBlocked);
  /** @type {Promise<IDBDatabase> | undefined} */
  let opening;
  /** Transaction that further reads can still join. @type {Promise<Reading> | undefined} */
  let reading;
  /** Transaction of the last result. A read that follows from this result can still use it. @type {Reading | undefined} */
  let answered;
  let writes = 0;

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
  const begin = async (mode) => {
    const hasFrozen = watchFreezes();
    const attempt = async () => {
      const db = await (opening ??= open());
      if (hasFrozen()) throw frozenError();
      return db.transaction("rows", mode);
    };
    return attempt().catch((error) => {
      if (hasFrozen()) throw error;
      opening = undefined;
      return attempt();
    });
  };

  /** Returns one transaction for all reads that begin together: each transaction costs more than its request. */
  const beginRead = () => {
    const before = writes;
    return (reading ??= begin("readonly")
      .then((transaction) => {
        const begun = { rows: transaction.objectStore("rows"), writes: before, joins: 0, isOver: false };
        const endWatch = onFreeze(() => abort(transaction));
        // A failed request would otherwise abort the others.
        transaction.onerror = (event) => event.preventDefault();
        transaction.oncomplete = transaction.onabort = () => {
          begun.isOver = true;
          endWatch();
        };
        return begun;
      })
      .finally(() => (reading = undefined)));
  };

  /**
   * Makes the first request of a read, if possible in the transaction of the last result. No tab can have written since
   * that one began, because a write waits for the end of all earlier transactions.
   *
   * @template T @param {(rows: IDBObjectStore) => IDBRequest<T>} ask
   */
  const firstRequest = async (ask) => {
    let used = answered?.writes === writes && !answered.isOver && answered.joins++ < JOINS_MAX ? answered : undefined;
    let request;
    try {
      request = used && ask(used.rows);
    } catch {
      // A transaction takes requests only in the task of a result.
    }
    if (!used || !request) request = ask((used = await beginRead()).rows);
    await result(request);
    answered = used;
    return { rows: used.rows, request };
  };

  /** @param {string} table @param {Key} key */
  const full = (table, key) => [table].concat(/** @type {any} */ (key));

  /** @type {Store["read"]} */
  const read = async (table, { from, to, newestFirst, limit }) => {
    let range = IDBKeyRange.bound(full(table, from), full(table, to));
    if (!newestFirst) return (await firstRequest((rows) => rows.getAll(range, limit))).request.result;
    if (CAN_READ_BACKWARDS) {
      const options = { query: range, count: limit, direction: "prev" };
      const { request } = await firstRequest((rows) => Object(rows).getAllRecords(options));
      return request.result.map((/** @type {{ value: unknown }} */ { value }) => value);
    }
    // A cursor reads one row at a time. It only finds the last key that is not wanted.
    const { rows, request } = await firstRequest((store) => store.openKeyCursor(range, "prev"));
    if (limit && request.result) {
      request.result.advance(limit);
      const cursor = await result(request);
      if (cursor) range = IDBKeyRange.bound(cursor.key, full(table, to), true);
    }
    return (await result(rows.getAll(range))).reverse();
  };

  /** @param {Parameters<Store["write"]>[0]} changes @param {() => void} onStart */
  const write = async (changes, onStart) => {
    // Later reads must see these rows.
    reading = undefined;
    writes++;
    const transaction = await begin("readwrite");
    const rows = transaction.objectStore("rows");
    try {
      const [first] = changes.map(({ table, key, row }) =>
        row === undefined ? rows.delete(full(table, key)) : rows.put(row, full(table, key)),
      );
      if (first) first.onsuccess = onStart;
    } catch (error) {
      transaction.abort();
      throw error;
    }
    // The rows are then stored even if the page closes or freezes at once.
    transaction.commit();
    await new Promise((resolve, reject) => {
      transaction.oncomplete = resolve;
      transaction.onabort = () => reject(transaction.error);
    });
  };

  return {
    async read(table, range) {
      for (;;) {
        while (whileFrozen()) await whileFrozen();
        const [hasFrozen, wait] = [watchFreezes(), waits.begin()];
        try {
          return await read(table, range);
        } catch (error) {
          // The read can have joined one from before the freeze.
          if (!hasFrozen() && Object(error).name !== FROZEN) throw error;
        } finally {
          wait.end();
        }
      }
    },
    write(changes) {
      const { granted, end } = waits.begin();
      return write(changes, granted).finally(end);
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
