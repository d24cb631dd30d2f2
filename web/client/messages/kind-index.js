// Kind index: the keys of stored calls, pins, changes of groups, files and links, so that finding them reads no whole history.
// An entry has no content. Its row can be gone.

import { PIN, attachmentOf, isEdit } from "../model/row.js";
import { KEYS, LAST, readPages, readRows } from "./tables.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Change } from "../storage/data.js" */
/** @import { Storage } from "./tables.js" */
/** @typedef {keyof typeof KINDS} Kind */
/** @typedef {"messages" | "notes"} Table */

const INDEX = "kinds";
/** Number of rows that are read at once. */
const PAGE = 500;
/** Each text with a link has one of these. The application decides whether it is one. */
const MAYBE_LINK = /:\/\/|[\p{L}\p{N}]\.\p{L}{2}/u;

const isVisual = (/** @type {Row} */ row) => /^(image|video)\//.test(attachmentOf(row)?.type ?? "");
const isText = (/** @type {Row} */ row) => row.kind === "text" || (isEdit(row) && !attachmentOf(row));

/**
 * Tables of each kind, and the test for its rows. `mark` says that all rows of these tables are indexed. An edit can give its
 * message a file or a link.
 *
 * @satisfies {Record<string, { tables: Table[], mark: string, has(row: Row): boolean }>}
 */
const KINDS = {
  call: { tables: ["messages"], mark: "messages", has: ({ kind }) => kind === "call" },
  group: { tables: ["messages"], mark: "messages", has: ({ kind }) => kind === "group" },
  [PIN]: { tables: ["notes"], mark: "notes", has: ({ kind }) => kind === PIN },
  visual: { tables: ["messages", "notes"], mark: "files", has: isVisual },
  file: { tables: ["messages", "notes"], mark: "files", has: (row) => !!attachmentOf(row) && !isVisual(row) },
  link: { tables: ["messages", "notes"], mark: "files", has: (row) => isText(row) && MAYBE_LINK.test(row.body ?? "") },
};
const ALL = Object.entries(KINDS);

/** @param {string} name */
const markOf = (name) => ({ table: INDEX, key: ["", name], row: true });

/** Rows with which an empty store begins. */
export const EMPTY_INDEX = [...new Set(ALL.map(([, { mark }]) => mark))].map(markOf);

/** Returns the changes of the index that belong to a change of a row. @param {Change} change @returns {Change[]} */
export function indexChanges({ table, key, row }) {
  const isGone = !row || row.erased;
  return ALL.filter(([, { tables, has }]) => tables.some((each) => each === table) && (isGone || has(row))).map(
    ([kind]) => ({
      table: INDEX,
      key: [kind, key].flat(),
      row: isGone ? undefined : key,
    }),
  );
}

/** Returns the keys of the rows of a kind. @param {Storage} data @param {Kind} kind @param {Conv} [conv] Default: all. */
export async function keysOfKind(data, kind, conv) {
  await completeIndex(data, KINDS[kind]);
  const range = { from: [kind, conv ?? ""], to: [kind, conv ?? LAST, LAST] };
  const pending = [...data.unstored].flat().flatMap(indexChanges);
  const unstored = pending.flatMap(({ key, row }) =>
    row && key[0] === kind && key[1] === (conv ?? key[1]) ? [row] : [],
  );
  const stored = /** @type {string[][]} */ ((!data.isClosed && (await data.store?.read(INDEX, range))) || []);
  return /** @type {string[][]} */ ([...new Map([...stored, ...unstored].map((key) => [`${key}`, key])).values()]);
}

/** Returns the rows for such keys. @param {Storage} data @param {Kind} kind @param {string[][]} keys */
export async function rowsOfKind(data, kind, keys) {
  const { tables, has } = KINDS[kind];
  const found = await Promise.all(
    tables.flatMap((table) => keys.map((key) => readRows(data, table, { from: key, to: key }))),
  );
  return found.flat().filter(has);
}

/** Running work of `completeIndex`, by its mark. @type {WeakMap<Storage, Map<string, Promise<void>>>} */
const running = new WeakMap();

/** Indexes the rows from before the index, once. @param {Storage} data @param {{ tables: Table[], mark: string }} kind */
function completeIndex(data, { tables, mark }) {
  const tasks = running.get(data) ?? new Map();
  running.set(data, tasks);
  if (!tasks.has(mark))
    tasks.set(
      mark,
      indexTables(data, tables, markOf(mark)).finally(() => tasks.delete(mark)),
    );
  return tasks.get(mark);
}

/** @param {Storage} data @param {Table[]} tables @param {Change} mark */
async function indexTables(data, tables, mark) {
  const { store } = data;
  if (!store || data.isClosed || (await store.read(INDEX, { from: mark.key, to: mark.key })).length) return;
  /** @type {Change[]} */
  const entries = [];
  for (const table of tables) {
    for await (const rows of readPages(data, table, { from: "", to: LAST, limit: PAGE }))
      entries.push(...rows.flatMap((row) => (row.erased ? [] : indexChanges({ table, key: KEYS[table](row), row }))));
  }
  if (!data.isClosed) await store.write([...entries, mark]);
}
