// Older tabs: the adapter for the views of 0.4.0 and before, which patch themselves with the rows of a notice.
//
// Their list needs nothing more: a summary is a row of `talks` with the fields that they know.

/** @import { Input } from "./inputs.js" */
/** @import { Change } from "../storage/data.js" */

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
  changes.flatMap(({ table, row }) =>
    table === "purges" && row?.cause === "erased" ? { type: "erasure", conv: row.conv, mid: row.mid } : [],
  );
