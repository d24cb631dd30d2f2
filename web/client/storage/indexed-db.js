// IndexedDB store: the rows of all tables in one object store, under keys that begin with their table.

import { SideStore } from "./side-store.js";

/** @import { Key, Store } from "../rookery.js" */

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
