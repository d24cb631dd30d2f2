// Group readers: the users who have the keys of a group, as the encryption stores them for the list of members.

import { UNBROKEN_LOG } from "../sources/holes.js";

/** @import { Group } from "../rookery.js" */
/** @import { Data } from "../storage/data.js" */
/** Users by stream. The row ends with its era and with its value of `UNBROKEN_LOG`. @typedef {{ era: number, log: string, streams: Record<string, string[]> }} ReadersRow */

/** Key of the row in the table `self`. @param {string} conv */
export const readersKey = (conv) => `readers ${conv}`;

/** Adds the readers whom the nodes do not list. @param {Group} group @param {Data} data @param {string} conv @returns {Group} */
export function withReaders(group, { era, tables: { self } }, conv) {
  /** @type {ReadersRow | undefined} */
  const row = self.get(readersKey(conv));
  const listed = group.members.filter(({ unlisted }) => !unlisted);
  const isPresent = row?.era === era && row.log === self.get(UNBROKEN_LOG) && group.myRole !== "gone";
  const hidden = new Set(isPresent && listed.length ? Object.values(row.streams).flat() : []);
  for (const { user } of listed) hidden.delete(user);
  const added = [...hidden].map((user) => /** @type {const} */ ({ user, role: "member", unlisted: true }));
  return added.length || listed.length < group.members.length ? { ...group, members: [...listed, ...added] } : group;
}
