// Kind index: the keys of stored calls, pins and changes of groups, so that finding them reads no whole history. An entry has
// no content. Its row can be gone, because an older version of the library does not know the index.

import { PIN } from "../model/row.js";
import { KEYS, LAST, readPages, readRows } from "./tables.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Change } from "../storage/data.js" */
/** @import { Storage } from "./tables.js" */
/** @typedef {keyof typeof TABLES} Kind */

const INDEX = "kinds";
/** Table of each indexed kind. */
const TABLES = /** @type {const} */ ({ call: "messages", group: "messages", [PIN]: "notes" });
/** Number of rows that are read at once. */
const PAGE = 500;

/** Returns the mark of a table whose rows are all indexed. @param {string} table */
const markOf = (table) => ({ table: INDEX, key: ["", table], row: true });

/** Rows with which an empty store begins. */
export const EMPTY_INDEX = ["messages", "notes"].map(markOf);

/** Returns the changes of the index that belong to a change of a row. @param {Change} change @returns {Change[]} */
export function indexChanges({ table, key, row }) {
  const isGone = !row || row.erased;
  return Object.entries(TABLES)
    .filter(([kind, source]) => source === table && (isGone || row.kind === kind))
    .map(([kind]) => ({ table: INDEX, key: [kind, key].flat(), row: isGone ? undefined : key }));
}

/** Returns the keys of the rows of a kind. @param {Storage} data @param {Kind} kind @param {Conv} [conv] Default: all. */
export async function keysOfKind(data, kind, conv) {
  await completeIndex(data, TABLES[kind]);
  const range = { from: [kind, conv ?? ""], to: [kind, conv ?? LAST, LAST] };
  const pending = [...data.unstored]
    .flat()
    .filter(({ table, row }) => table === TABLES[kind] && row?.kind === kind && row.conv === (conv ?? row.conv));
  const stored = /** @type {string[][]} */ ((!data.isClosed && (await data.store?.read(INDEX, range))) || []);
  const keys = [...stored, ...pending.map(({ key }) => /** @type {string[]} */ (key))];
  return [...new Map(keys.map((key) => [`${key}`, key])).values()];
}

/** Returns the rows for such keys. @param {Storage} data @param {Kind} kind @param {string[][]} keys */
export async function rowsOfKind(data, kind, keys) {
  const found = await Promise.all(keys.map((key) => readRows(data, TABLES[kind], { from: key, to: key })));
  return found.flat().filter((row) => row.kind === kind);
}

/** Indexes the rows from before the index, once. @param {Storage} data @param {"messages" | "notes"} table */
async function completeIndex(data, table) {
  const mark = markOf(table);
  const { store } = data;
  if (!store || data.isClosed || (await store.read(INDEX, { from: mark.key, to: mark.key })).length) return;
  /** @type {Change[]} */
  const entries = [];
  for await (const rows of readPages(data, table, { from: "", to: LAST, limit: PAGE }))
    entries.push(...rows.flatMap((row) => (row.erased ? [] : indexChanges({ table, key: KEYS[table](row), row }))));
  if (!data.isClosed) await store.write([...entries, mark]);
}
