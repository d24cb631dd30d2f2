// Memory store: keeps the data of a chat where there is no IndexedDB.

/** @import { Key, Store } from "../rookery.js" */

/** Reason for the use of this store in a browser. */
export const REASON = {
  code: "unavailable",
  reasonCode: "no_storage",
  message: "the browser does not open its storage",
};

/** Returns a text whose order is that of the key. @param {Key} key */
const textOf = (key) => [key].flat().join("\0");

/** @returns {Store & { isTemporary: true }} */
export function memoryStore() {
  /** @type {Map<string, [key: string, row: unknown][]>} */
  const tables = new Map();
  /** Returns the index of the first row whose key is not below `key`. @param {[string, unknown][]} rows @param {string} key */
  const find = (rows, key) => {
    let low = 0,
      high = rows.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (rows[middle][0] < key) low = middle + 1;
      else high = middle;
    }
    return low;
  };
  return {
    isTemporary: true,
    async read(table, { from, to, newestFirst, limit = Infinity }) {
      const rows = tables.get(table) ?? [];
      const start = find(rows, textOf(from));
      // The range contains its end.
      const end = find(rows, `${textOf(to)}\0`);
      const range = newestFirst
        ? rows.slice(Math.max(start, end - limit), end).reverse()
        : rows.slice(start, Math.min(end, start + limit));
      return range.map(([, row]) => row);
    },
    async write(changes) {
      for (const { table, key, row } of changes) {
        const rows = tables.get(table) ?? [];
        tables.set(table, rows);
        const text = textOf(key);
        const at = find(rows, text);
        rows.splice(
          at,
          Number(rows[at]?.[0] === text),
          ...(row === undefined ? [] : [/** @type {[string, unknown]} */ ([text, row])]),
        );
      }
    },
    async erase() {
      tables.clear();
    },
  };
}
