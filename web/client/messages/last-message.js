// Last message: derives the part of a summary that the list shows from the stored rows, as a view derives its messages.

import { latestVersion } from "../model/projection.js";
import { END, byOrder, endOf, isContent, placeOf, shownTtlOf } from "../model/row.js";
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
 * @param {number} [now] Cluster's time, to leave out the messages whose time is over although they are not erased yet.
 */
export async function deriveLast(summary, { data, changes, deletions, me }, now = 0) {
  const { conv } = summary;
  // No write follows at the end of an erased message, so it leaves the list at once.
  const remains = (/** @type {Row} */ row) => isContent(row) && !(row.erased ? shownTtlOf(row) : endOf(row) <= now);
  const isGone = (/** @type {string} */ place) => !!summary.gone && summary.gone[0] < place && place <= summary.gone[1];
  if (changes.some(({ table, key, row }) => table === "messages" && row && remains(row) && isGone(key[1])))
    summary.gone = undefined;
  /** Newest rows that are not deleted, newest first. @type {Row[]} */
  const rows = [];
  for (let to = END, limit = FIRST_PAGE; ; limit = PAGE) {
    const page = await readRows(
      data,
      "messages",
      { from: [conv, ""], to: [conv, to], limit, newestFirst: true },
      changes,
    );
    const kept = page.filter((row) => !deletions.has(row));
    rows.push(...kept);
    const [found, hasContent] = [kept.find(remains), rows.some(isContent)];
    if (found || page.length < limit || deletions.isCleared(page[limit - 1])) {
      if (limit === PAGE && hasContent && found !== rows[0])
        summary.gone = [found ? placeOf(found) : "", placeOf(rows[0])];
      break;
    }
    to = placeOf(page[limit - 1]);
    if (summary.gone && hasContent && isGone(to)) [to] = summary.gone;
  }
  rows.reverse().sort(byOrder);
  const [newest, last] = [rows.findLast(isContent), rows.findLast(remains)];
  if (newest) summary.at = Math.max(summary.at, newest.at);
  if (newest !== last) summary.deletedLast = [summary.deletedLast ?? "", newest?.mid ?? ""].sort()[1];
  if (last) {
    const { mid = "" } = last;
    const relations = await readRows(data, "notes", { from: [conv, mid], to: [conv, mid, LAST] }, changes);
    summary.last = latestVersion(last, relations);
    return;
  }
  summary.last = undefined;
  const hasJoined = rows.some(({ change }) => change?.change === "added" && change.users?.includes(me));
  // The cluster's count tells of messages that are not stored yet.
  if (!newest && !summary.nodeCount && !hasJoined && deletions.isRemoved(conv)) summary.at = 0;
}
