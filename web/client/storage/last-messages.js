// Last messages: the list of conversations has a copy of each one, which follows the stored message.

import { isUnreadable } from "../kinds.js";

/** @import { Change, Data } from "../data.js" */

/** Returns the changes of the list for messages that become readable or erased. @param {Data} data @param {Change[]} changes @returns {Change[]} */
export function lastsAfter(data, changes) {
  const talks = new Map(changes.filter(({ table }) => table === "talks").map(({ key, row }) => [key, row]));
  return changes.flatMap(({ table, row }) => {
    if (table !== "messages" || !row?.mid) return [];
    const talk = (talks.has(row.conv) ? talks : data.tables.talks).get(row.conv);
    const last = talk?.last;
    const isBehind = last?.mid === row.mid && (row.erased ? !last.erased : isUnreadable(last) && !isUnreadable(row));
    return isBehind ? { table: "talks", key: row.conv, row: { ...talk, last: row } } : [];
  });
}
