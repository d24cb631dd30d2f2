// Tables: the keys of the stored messages, and reads that include the writes which have not ended.
//
// | table       | key                    | row                                                       | in memory |
// |-------------|------------------------|-----------------------------------------------------------|-----------|
// | `messages`  | conversation, place    | message, or line about a change                           |           |
// | `notes`     | conversation, ids      | relation, under the id of its target                      |           |
// | `erasures`  | conversation, id       | erasure of a message that is not stored                   |           |
// | `expiries`  | end, conversation, id  | disappearing message that still has its content           |           |
// | `unread`    | conversation, first id | page of the entries for unread messages                   |           |
// | `talks`     | conversation           | summary                                                   | yes       |
// | `floors`    | conversation           | number `n` from which on all messages are stored          | yes       |
// | `revisions` | conversation           | number of writes, by which a tab notices a missed one     | yes       |
// | `deleted`   | id                     | conversation of a message that the user has deleted       | yes       |
// | `cuts`      | conversation           | deletions of all messages up to a position                | yes       |
// | `purges`    | conversation, id, cause| pending removal                                           | yes       |

import { END, placeOf, timeOf } from "../model/row.js";

/** @import { Conv, Key, Store } from "../rookery.js" */
/** @import { Purge } from "../model/deletion.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Change, Data } from "../storage/data.js" */
/** @typedef {keyof typeof KEYS} Table */
/** @typedef {Parameters<Store["read"]>[1]} Range */
/**
 * Part of `Data` that the messages need.
 *
 * @typedef {Pick<Data, "store" | "side" | "tables" | "unstored" | "isClosed" | "idle" | "locks" | "indexChanges" | "commit" | "load"
 *   | "position" | "log" | "era" | "blocked">} Storage
 */

/** End of the range of all texts. */
export const LAST = "\uffff";
/** Number of unwanted rows that are cheaper to read than a further request. */
const SPARE_ROWS = 50;

/** Key of a row in each table. The part after the conversation begins with the time of the message. */
export const KEYS = {
  messages: (/** @type {Row} */ row) => [row.conv, placeOf(row)],
  notes: (/** @type {Pick<Row, "conv" | "mid" | "reply_to">} */ { conv, reply_to: target = "", mid = "" }) => [
    conv,
    target,
    mid,
  ],
  erasures: (/** @type {Pick<Row, "conv" | "mid">} */ { conv, mid = "" }) => [conv, mid],
  unread: (/** @type {Pick<Row, "conv" | "mid">} */ { conv, mid = "" }) => [conv, mid],
};

/** Returns a text whose order is that of the key. @param {Key} key */
export const textOf = (key) => (typeof key === "string" ? key : key.join("\0"));

/** Returns the range of the rows with some times. It contains both ends. @param {Conv} conv @param {string} from @param {string} to */
export const rangeOf = (conv, from, to) => ({ from: [conv, from], to: [conv, to + END] });

/** Returns the change that asks for a purge. @param {Conv} conv @param {string} [mid] @param {Purge["cause"]} [cause] @returns {Change} */
export const purgeChange = (conv, mid, cause) => ({
  table: "purges",
  key: `${conv} ${mid ?? ""}${cause ?? ""}`,
  row: { conv, mid, cause },
});

/**
 * Returns rows as they are after all writes of this tab, also deleted ones that wait for their purge.
 *
 * @param {Storage} data @param {Table} table @param {Range} range @param {readonly Change[]} [planned] Further changes to include.
 * @returns {Promise<Row[]>}
 */
export async function readRows(data, table, range, planned = []) {
  const [from, to] = [textOf(range.from), textOf(range.to)];
  /** @type {Map<string, Row | undefined>} */
  const pending = new Map();
  for (const changes of [...data.unstored, planned]) {
    for (const change of changes) {
      const key = change.table === table && textOf(change.key);
      if (key && key >= from && key <= to) pending.set(key, change.row);
    }
  }
  const { limit, newestFirst } = range;
  const removed = [...pending.values()].filter((row) => !row).length;
  const wanted = limit && removed ? { ...range, limit: limit + removed } : range;
  const stored = /** @type {Row[]} */ ((!data.isClosed && (await data.store?.read(table, wanted))) || []);
  if (!pending.size) return stored;
  const rows = new Map([...stored.map((row) => /** @type {const} */ ([textOf(KEYS[table](row)), row])), ...pending]);
  const keys = [...rows.keys()].sort();
  return (newestFirst ? keys.reverse() : keys).flatMap((key) => rows.get(key) ?? []).slice(0, limit);
}

/**
 * Returns the rows with some times: with one read if these lie close together, and otherwise with one for each.
 *
 * @param {Storage} data @param {Table} table @param {Conv} conv @param {Iterable<string>} given
 */
export async function readAt(data, table, conv, given) {
  const wanted = new Set(given);
  const times = [...wanted].sort();
  if (times.length > 2) {
    const limit = 2 * times.length + SPARE_ROWS;
    const rows = await readRows(data, table, { ...rangeOf(conv, times[0], times[times.length - 1]), limit });
    if (rows.length < limit) return rows.filter((row) => wanted.has(timeOf(KEYS[table](row)[1])));
  }
  return (await Promise.all(times.map((time) => readRows(data, table, rangeOf(conv, time, time))))).flat();
}

/** Returns all rows of a range, page by page. @param {Storage} data @param {Table} table @param {Range & { limit: number }} range */
export async function* readPages(data, table, range) {
  for (let { from } = range; ;) {
    const rows = await readRows(data, table, { ...range, from });
    yield rows;
    if (rows.length < range.limit) return;
    // The next key after that of the last row.
    from = KEYS[table](rows[rows.length - 1]).map((part, i, all) => (i === all.length - 1 ? `${part}\0` : part));
  }
}
