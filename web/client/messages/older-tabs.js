// Older tabs: the adapter for tabs of earlier releases that share the database.
//
// Views of 0.4.0 and before patch themselves with the rows of a notice. Their list needs nothing more: a summary is a row of
// `talks` with the fields that they know.

import { isContent, isSameEra } from "../model/row.js";
import { hasCarriedList } from "../model/summary.js";
import { isErasure, messageIn } from "./notices.js";

/** @import { MessageReader } from "./reader.js" */
/** @import { Input } from "./inputs.js" */
/** @import { Change } from "../storage/data.js" */
/** @import { Storage } from "./tables.js" */

/**
 * Adds the flags by which such a view decides. With `isMissed`, it reads the relations of a new row. With `hasOlder`, it loads
 * the page before its first message.
 *
 * @param {Change[]} changes @returns {(Change & { isMissed?: boolean, hasOlder?: boolean })[]}
 */
export const forOlderTabs = (changes) =>
  changes.map((change) => {
    const { table, key, row } = change;
    if (table === "floors" && row === 0)
      return { ...change, conv: /** @type {Change["conv"]} */ (key), hasOlder: true };
    if (table !== "messages" || !row) return change;
    return { ...change, isMissed: true, hasOlder: ["created", "added"].includes(row.change?.change) };
  });

/** Such a tab keeps no erasure of a message that is not stored. A page of this tab may still bring it. @param {Change[]} changes @returns {Input[]} */
export const erasuresIn = (changes) =>
  changes.filter(isErasure).map(({ row }) => ({ type: "erasure", conv: row.conv, mid: row.mid }));

/**
 * Returns the changes to store with the event `n`. A tab of 0.6.0 or before takes a message up to `head` out of the unread ones
 * whenever it writes that message, because it expects it in `pastUnread`. After the last repeated event, it needs no `head`.
 *
 * @param {Pick<Storage, "log" | "position">} data @param {number} n @returns {Change[]}
 */
export function changesAfterRepetition({ log, position }, n) {
  const isLast = (position?.n ?? 0) < log.head && log.head <= n;
  return isLast && log.repeatedUpTo ? [{ table: "self", key: "log", row: { ...log, head: 0 } }] : [];
}

/**
 * Returns inputs that count the repeated messages again which such a tab has written before it lost `head`.
 *
 * @param {Change[]} changes @param {{ messages: MessageReader, data: Pick<Storage, "era">, user: string }} chat
 * @returns {Input[]}
 */
export const uncountedIn = (changes, { messages, data, user }) =>
  changes.flatMap((change) => {
    const row = messageIn(change);
    if (!row || row.from === user || !isContent(row) || !isSameEra(row, data) || !messages.isRepetition(row)) return [];
    const { conv, mid, seq } = row;
    const summary = messages.summary(conv);
    const isMissing = hasCarriedList(summary) && seq > summary.readUpTo && !summary.recent.includes(seq);
    return isMissing ? { type: "refresh", conv, mid } : [];
  });
