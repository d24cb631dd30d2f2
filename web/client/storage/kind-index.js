// Kind index: the keys of stored calls, pins and changes of groups, so that finding them reads no whole history. An entry has
// no content. Its row can be gone, because an older version of the library does not know the index.

import { PIN, placeOf } from "../kinds.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** @import { Change, Data } from "../data.js" */
/** @import { Row } from "../kinds.js" */
/** @typedef {keyof typeof TABLES} Kind */

const INDEX = "kinds";
/** Table of each indexed kind. */
const TABLES = /** @type {const} */ ({ call: "messages", group: "messages", [PIN]: "notes" });
/** Number of rows that are read at once. */
const PAGE = 500;
/** End of the range of all texts. */
const LAST = "\uffff";

/** Key of a row in each table. */
export const KEYS = {
  messages: (/** @type {Row} */ row) => [row.conv, placeOf(row)],
  notes: (/** @type {Row} */ { conv, reply_to: target = "", mid = "" }) => [conv, target, mid],
};

/** Returns the mark of a table whose rows are all indexed. @param {string} table */
const markOf = (table) => ({ table: INDEX, key: ["", table], row: true });

/** Rows with which an empty store begins. */
export const EMPTY_INDEX = Object.keys(KEYS).map(markOf);

/** Returns the changes of the index that belong to a change of a row. @param {Change} change @returns {Change[]} */
export function indexChanges({ table, key, row }) {
  const isGone = !row || row.erased;
  return Object.entries(TABLES)
    .filter(([kind, source]) => source === table && (isGone || row.kind === kind))
    .map(([kind]) => ({ table: INDEX, key: [kind, key].flat(), row: isGone ? undefined : key }));
}

/** Returns the keys of the rows of a kind. @param {Client} chat @param {Kind} kind @param {Conv} [conv] Default: all. */
export async function keysOfKind(chat, kind, conv) {
  const { data } = chat;
  await completeIndex(chat, data, TABLES[kind]);
  const range = { from: [kind, conv ?? ""], to: [kind, conv ?? LAST, LAST] };
  return /** @type {string[][]} */ ((data === chat.data && (await data.store?.read(INDEX, range))) || []);
}

/** Returns the rows for such keys. @param {Client} chat @param {Kind} kind @param {string[][]} keys */
export async function rowsOfKind({ data }, kind, keys) {
  const found = await Promise.all(keys.map(async (key) => data.store?.read(TABLES[kind], { from: key, to: key })));
  return /** @type {Row[]} */ (found.flat()).filter((row) => row?.kind === kind);
}

/** Indexes the rows from before the index, once. @param {Client} chat @param {Data} data @param {keyof typeof KEYS} table */
async function completeIndex(chat, data, table) {
  const mark = markOf(table);
  const { store } = data;
  if (!store || (await store.read(INDEX, { from: mark.key, to: mark.key })).length) return;
  /** @type {Change[]} */
  const entries = [];
  // After a logout, any access would create the database again.
  for (let from = [""]; data === chat.data;) {
    const rows = /** @type {Row[]} */ (await store.read(table, { from, to: LAST, limit: PAGE }));
    entries.push(...rows.flatMap((row) => (row.erased ? [] : indexChanges({ table, key: KEYS[table](row), row }))));
    if (rows.length < PAGE) break;
    from = KEYS[table](rows[PAGE - 1]);
  }
  if (data === chat.data) await store.write([...entries, mark]);
}
