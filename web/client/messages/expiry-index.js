// Expiry index: the stored disappearing messages in the order of their ends, so that finding the next one reads no history.
// An entry has no content. Its message can be gone, or can have another end since it became readable.

import { endOf } from "../model/row.js";
import { LAST, readPages, textOf } from "./tables.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Change } from "../storage/data.js" */
/** @import { Storage } from "./tables.js" */
/** Disappearing message, with the end of its time on the cluster's clock. @typedef {{ conv: Conv, mid: string, end: number }} Expiry */

const INDEX = "expiries";
/** Number of messages that are read at once. */
const PAGE = 500;

/** @param {Expiry} expiry */
const keyOf = ({ end, conv, mid }) => [`${end}`.padStart(16, "0"), conv, mid];

/** @param {Row} row @returns {Expiry[]} */
function expiryOf(row) {
  // A node chooses these numbers, and the keys must keep their order.
  const end = Math.max(Math.ceil(endOf(row)), 0);
  return Number.isSafeInteger(end) && row.mid ? [{ conv: row.conv, mid: row.mid, end }] : [];
}

/** Returns the change that removes an entry. @param {Expiry} expiry @returns {Change} */
export const expiryRemoval = (expiry) => ({ table: INDEX, key: keyOf(expiry) });

/** Returns the changes of the index that belong to a change of a row. @param {Pick<Change, "table" | "row">} change @returns {Change[]} */
export function expiryChanges({ table, row }) {
  if (table !== "messages" || !row) return [];
  return expiryOf(row).map((expiry) => ({ ...expiryRemoval(expiry), row: row.erased ? undefined : expiry }));
}

/** Returns the entries that some changes add. @param {readonly Change[]} changes @returns {Expiry[]} */
export const expiriesIn = (changes) =>
  changes
    .flatMap((change) => (change.table === INDEX ? change : expiryChanges(change)))
    .flatMap(({ row }) => row ?? []);

/** Returns the earliest entries, also those of writes that have not ended. @param {Storage} data @param {number} limit */
export async function firstExpiries(data, limit) {
  const unstored = [...data.unstored].flat();
  const removed = new Set(unstored.flatMap(({ table, key }) => (table === INDEX ? textOf(key) : [])));
  const range = { from: "", to: LAST, limit: limit + removed.size };
  const stored = /** @type {Expiry[]} */ ((!data.isClosed && (await data.store?.read(INDEX, range))) || []);
  const all = [...stored, ...expiriesIn(unstored)].filter((expiry) => !removed.has(textOf(keyOf(expiry))));
  return all.sort((a, b) => a.end - b.end).slice(0, limit);
}

/** Returns the changes that index all stored messages, page by page. @param {Storage} data */
export async function* readAllExpiries(data) {
  for await (const rows of readPages(data, "messages", { from: "", to: LAST, limit: PAGE }))
    yield rows.flatMap((row) => (row.erased ? [] : expiryChanges({ table: "messages", row })));
}
