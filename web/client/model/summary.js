// Summary: the state of a conversation on this device.

/** @import { Conv, Conversation } from "../rookery.js" */
/** @import { Range } from "./ranges.js" */
/** @import { Roles } from "./roles.js" */
/** @import { Row } from "./row.js" */
/** @import { Timer } from "./timer.js" */
/** @import { PageHead } from "./unread.js" */

/**
 * State of a conversation, which the list shows without a read. `last` and `unreadPages` are derived from the stored
 * messages.
 *
 * @typedef {SummaryFields & ReleasedCounts} Summary
 */
/**
 * @typedef {object} SummaryFields
 * @property {Conv} conv
 * @property {number} at Time of the newest message. 0 for a conversation that is not in the list.
 * @property {string} [title]
 * @property {Row} [last] Newest message that has not disappeared, with its edits.
 * @property {Conversation["reaction"]} [reaction] Newest reaction of another user to a message of this one.
 * @property {string} [deletedLast] Largest `mid` of a last message that the user has deleted, or that has disappeared.
 * @property {[after: string, upTo: string]} [gone] Places between which no message remains, so that the search for `last` skips them.
 * @property {PageHead[]} [unreadPages] Heads of the pages of the unread index, in their order.
 * @property {number} [indexedAt] Revision of the conversation to which the index belongs.
 * @property {NodeCount} [nodeCount]
 * @property {number} received Newest `seq` from the others.
 * @property {number} readUpTo Newest `seq` that the user has read.
 * @property {number} [readEra] Newest era in which the user has read. All messages of earlier ones are read.
 * @property {number} [owedRead] Newest repeated `seq` that an unconfirmed read report of an earlier era has covered.
 * @property {number} delivered Newest own `seq` that reached the others.
 * @property {number} read Newest own `seq` that the others have read.
 * @property {Range[]} [expired] Own `seq` that somebody has never received, whatever these two positions say.
 * @property {Record<number, Range[]>} [gaps] Numbers `n` of messages and changes that neither this device nor the nodes have, by era.
 * @property {Range[]} [unloaded] On a new device: numbers `n` of the history that it has not loaded.
 * @property {Range[]} [unknownChanges] On a new device: numbers `n` of erasures and group changes that the nodes had dropped. They have no line.
 * @property {number} [uncheckedAfter] On a new device: number `n` after which messages can be missing in spite of the floor.
 * @property {{ seq: number, muted_until?: number, muted_except?: string, pinned?: boolean, archived?: boolean, unread?: boolean, starred?: string[], timer?: Timer }} [state]
 * @property {Timer} [timer] Setting for disappearing messages.
 * @property {string} [owedBy] Set while a participant lacks the timer: the user who repeats it first.
 * @property {number} [missedAt] Time of the last message that has caused a repetition of the timer.
 * @property {number} [stateAt] Time of the message that has set `state`.
 * @property {boolean} [isStateOwed] Whether `state` differs from the last message of this device about it.
 * @property {{ by: string, seq: number, at: number }} [joined] Last addition of the user to the group.
 * @property {Roles} [roles] Of a group.
 * @property {Past} [past] Positions in earlier eras.
 * @property {number} [countedBefore] Stored by releases up to 0.7.0 on a new device: number `n` before which the history was not loaded.
 */

/**
 * Nodes' count of the unread messages with a `seq` in (`after`, `upTo`]. `lacksUpTo`: newest one that the device can lack.
 * `mayHaveGone`: some can be erased or deleted.
 *
 * @typedef {{ count: number, after: number, upTo: number, lacksUpTo: number, mayHaveGone?: boolean }} NodeCount
 */

/**
 * Counters of releases up to 0.7.0, which `messages/released-counts.js` converts.
 *
 * @typedef {object} ReleasedCounts
 * @property {number} unread Nodes' count. 0 after the conversion, because 0.7.0 needs the field.
 * @property {number[]} recent `seq` of the other unread messages. Empty after the conversion, for the same reason.
 * @property {number} [countedUpTo] Newest `seq` in the nodes' count.
 * @property {boolean} [isEstimate]
 * @property {number[]} [mentions]
 * @property {number[]} [seen]
 * @property {number[]} [skipped]
 * @property {unknown} [replies]
 * @property {number} [pastUnread] Number of unread messages of earlier eras.
 * @property {{ messages: { era: number }[] }} [carried] List of these messages.
 */

/**
 * Last positions of a conversation in each earlier era. `at`: time of its newest message or change then.
 * `unreported`: `seq` in the read report that no node had confirmed.
 *
 * @typedef {Record<number, { at: number, received?: number, readUpTo: number, unreported?: number, delivered: number, read: number, expired?: Range[] } | undefined>} Past
 */

/** @param {Conv} conv @returns {Summary} */
export const emptySummary = (conv) => ({
  conv,
  at: 0,
  unread: 0,
  recent: [],
  received: 0,
  readUpTo: 0,
  delivered: 0,
  read: 0,
});

/** Returns the sum of a figure over the unread index. @param {Summary} summary @param {"count" | "earlier" | "mentions" | "unseen" | "replies"} figure */
export const totalOf = ({ unreadPages = [] }, figure) => unreadPages.reduce((sum, head) => sum + head[figure], 0);

/** Returns the number of unread messages, even of a summary that is not converted yet. @param {Summary} summary */
export function unreadOf(summary) {
  const { nodeCount, unread, recent, pastUnread = 0 } = summary;
  return (nodeCount?.count ?? 0) + totalOf(summary, "count") + unread + recent.length + pastUnread;
}

/** Whether an unread message concerns the user. @param {Summary} summary */
export const isMentioned = (summary) => totalOf(summary, "mentions") > 0;

/** Returns the id of the oldest unread message that is stored. @param {Summary} summary */
export const firstUnreadOf = ({ unreadPages }) => unreadPages?.find((head) => head.firstUnread)?.firstUnread;

/** Returns `owedRead`, or 0. The stored field can be from an earlier era. @param {Summary} summary */
export const owedReadOf = ({ owedRead = 0, readUpTo }) => Math.min(owedRead, readUpTo);

/** Whether a read position lies beyond those of all earlier eras, so that it repeats none of them. @param {Summary} summary @param {number} seq */
export const isBeyondPastReads = ({ past = {} }, seq) => Object.values(past).every((era) => seq > (era?.readUpTo ?? 0));
