// Row snapshot: a copy in memory of some rows of a database, all from the same moment. Changes of the copy are never stored.

import { memoryStore } from "../client/encryption-port.js";

/** @import { Store } from "../client/rookery.js" */
/** Table and the first parts of a key. @typedef {[table: string, ...key: string[]]} Prefix */

/** @template T @param {IDBRequest<T>} request @returns {Promise<T>} */
const result = (request) =>
  new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });

/**
 * Copies the rows whose keys begin with one of the prefixes. Rejects if the database does not exist.
 *
 * @param {string} name Name of the database. @param {readonly Prefix[]} prefixes @returns {Promise<Store>}
 */
export async function readSnapshot(name, prefixes) {
  const opening = indexedDB.open(name);
  // The user has signed out: an empty database must not take the place of the next one.
  opening.onupgradeneeded = () => opening.transaction?.abort();
  const db = await result(opening);
  try {
    // One transaction sees all or nothing of each change by a tab.
    const stored = db.transaction("rows").objectStore("rows");
    const parts = await Promise.all(
      prefixes.map((prefix) => {
        // An array is larger than all texts.
        const range = IDBKeyRange.bound(prefix, [...prefix, []]);
        return Promise.all([result(stored.getAllKeys(range)), result(stored.getAll(range))]);
      }),
    );
    const copy = memoryStore();
    await copy.write(
      parts.flatMap(([keys, rows]) =>
        /** @type {Prefix[]} */ (keys).map(([table, ...key], index) => ({ table, key, row: rows[index] })),
      ),
    );
    return copy;
  } finally {
    db.close();
  }
}
