// Last message: derives the part of a summary that the list shows from the stored rows, as a view derives its messages.

import { latestVersion } from "../model/projection.js";
import { END, byOrder, isContent, placeOf } from "../model/row.js";
import { LAST, readRows } from "./tables.js";

/** @import { Row } from "../model/row.js" */
/** @import { Summary } from "../model/summary.js" */
/** @import { Change } from "../storage/data.js" */
/** @import { Deletions } from "./deletions.js" */
/** @import { Storage } from "./tables.js" */

/** Number of rows that are read first. Clocks of nodes can put the newest message before a few others. */
const FIRST_PAGE = 8;
const PAGE = 200;

/**
 * Sets `last` and `at` of a conversation.
 *
 * @param {Summary} summary @param {{ data: Storage, changes: Change[], deletions: Deletions, me: string }} update State after `changes`.
 */
export async function deriveLast(summary, { data, changes, deletions, me }) {
  const { conv } = summary;
  /** Newest rows that are not deleted, oldest first. @type {Row[]} */
  let rows = [];
  for (let to = END, limit = FIRST_PAGE; !rows.some(isContent); limit = PAGE) {
    const page = await readRows(
      data,
      "messages",
      { from: [conv, ""], to: [conv, to], limit, newestFirst: true },
      changes,
    );
    rows = [...page.filter((row) => !deletions.has(row)).reverse(), ...rows];
    if (page.length < limit || deletions.isCleared(page[limit - 1])) break;
    to = placeOf(page[limit - 1]);
  }
  const last = rows.sort(byOrder).findLast(isContent);
  if (last) {
    const { mid = "" } = last;
    const relations = await readRows(data, "notes", { from: [conv, mid], to: [conv, mid, LAST] }, changes);
    Object.assign(summary, { last: latestVersion(last, relations), at: Math.max(summary.at, last.at) });
    return;
  }
  summary.last = undefined;
  const hasJoined = rows.some(({ change }) => change?.change === "added" && change.users?.includes(me));
  // The cluster's count tells of messages that are not stored yet.
  if (!summary.unread && !hasJoined && deletions.isRemoved(conv)) summary.at = 0;
}
