// Released counts: reads the unread counters that releases up to 0.7.0 keep in a summary. An open tab of 0.7.0 or a rollback
// can write them again at any time, so each update converts the summary that it finds.

import { isSameEra } from "../model/row.js";
import { isBeyondPastReads } from "../model/summary.js";

/** @import { Row } from "../model/row.js" */
/** @import { Summary } from "../model/summary.js" */

/** Whether a release has written a conversation since its index was derived. @param {Summary} summary @param {number} [revision] */
export const isIndexOutdated = ({ indexedAt, countedUpTo }, revision = 0) =>
  indexedAt !== revision || countedUpTo !== undefined;

/** Returns a summary with what the rows cannot tell: the nodes' count, and the eras that are read. @param {Summary} stored @param {number} era Present era. @returns {Summary} */
export function withoutReleasedCounts(stored, era) {
  // Drops `gone`, too: a release does not reset it when it stores a message in that range.
  const { countedUpTo, isEstimate, mentions, seen, skipped, replies, pastUnread, carried, gone, ...rest } = stored;
  const { unread, recent, received, readUpTo, indexedAt, past } = stored;
  /** @type {Summary} */
  const summary = { ...rest, unread: 0, recent: [] };
  const upTo = countedUpTo ?? (recent[0] ?? received + 1) - 1;
  if (unread) summary.nodeCount = { count: unread, after: readUpTo, upTo, lacksUpTo: upTo, mayHaveGone: isEstimate };
  // A release keeps a count that it does not know, whatever it erases.
  else summary.nodeCount &&= { ...summary.nodeCount, mayHaveGone: true };
  if (!past) return summary;
  if (indexedAt === undefined) {
    const eras = new Set(carried?.messages.map((message) => message.era));
    summary.readEra = pastUnread ? Math.min(era - 1, ...eras) : era;
  } else if (!pastUnread && isBeyondPastReads(stored, readUpTo)) summary.readEra = era;
  return summary;
}

/** Returns a function with the flags that a release has stored for a message. @param {Summary} stored @param {{ era: number }} data */
export function releasedFlagsOf(stored, data) {
  const [seen, skipped] = [new Set(stored.seen), new Set(stored.skipped)];
  return (/** @type {Row} */ row) => {
    if (!isSameEra(row, data)) return undefined;
    return skipped.has(row.seq)
      ? { concerns: true, isSkipped: true }
      : seen.has(row.seq)
        ? { isSeen: true }
        : undefined;
  };
}
