// Unread: the rule for whether a message is unread, and the forms of the index that has these messages.

import { isBlocked, isContent } from "./row.js";

/** @import { Row } from "./row.js" */
/** @import { Summary } from "./summary.js" */

/**
 * Entry of the index. It has no content.
 *
 * @typedef {Pick<Row, "n" | "seq" | "era" | "at" | "ttl_s"> & EntryFields} Entry
 */
/**
 * @typedef {object} EntryFields
 * @property {string} mid
 * @property {boolean} [concerns] Whether the message concerns the user: see `concern.js`.
 * @property {boolean} [isSeen] Whether such a message has been on the screen. A jump to the end reads messages without showing them.
 * @property {boolean} [isSkipped] Whether this device has read such a message unseen. Its entry stays until it is seen.
 * @property {string} [answered] Id of the answered message, which was not stored when the reply arrived.
 */

/**
 * Figures of one page of the index, derived whenever that page is written.
 *
 * @typedef {object} PageHead
 * @property {string} first Smallest id, and key of the page.
 * @property {[lowest: number, highest: number]} seqs
 * @property {string} [firstUnread]
 * @property {number} count Unread messages, without those in the nodes' count.
 * @property {number} earlier Unread messages of earlier eras.
 * @property {number} mentions Unread messages that concern the user.
 * @property {number} unseen
 * @property {number} replies Entries with `answered`.
 * @property {number} [end] Cluster's time at which the first message disappears.
 */

/** Positions of an era that has no unread message. */
const ALL_READ = { readUpTo: Infinity, received: Infinity };

/** Returns the positions that decide about the messages of an era. @param {Summary} summary @param {number} present @param {number} [era] */
function positionsOf(summary, present, era = 0) {
  const past = summary.past?.[era];
  if (!past) return era === present ? summary : ALL_READ;
  return era < (summary.readEra ?? 0) ? ALL_READ : { readUpTo: past.readUpTo, received: past.received ?? Infinity };
}

/** Whether a message is unread until a read position passes it. @param {Row} row @param {string} me @param {{ blocked?: readonly string[] }} data */
export const canBeUnread = (row, me, data) =>
  row.from !== me && isContent(row) && row.n !== 0 && !row.erased && !isBlocked(row, data);

/** Whether a read position has passed a message. @param {Pick<Row, "seq" | "era">} place @param {Summary} summary @param {number} present Present era. */
export const isRead = ({ seq, era }, summary, present) => seq <= positionsOf(summary, present, era).readUpTo;

/**
 * Whether a message has a place among the unread ones. A copy has none until the nodes have told its number: they keep no
 * read position for a group that the user has left.
 *
 * @param {Pick<Row, "seq" | "era">} place @param {Summary} summary @param {number} present
 */
export function isUnreadAt({ seq, era }, summary, present) {
  const { readUpTo, received } = positionsOf(summary, present, era);
  return seq > readUpTo && seq <= received;
}

/** @param {Entry} entry @param {Summary} summary @param {number} present */
export const isUnseen = (entry, summary, present) =>
  !!entry.concerns && !entry.isSeen && (entry.isSkipped || isUnreadAt(entry, summary, present));
