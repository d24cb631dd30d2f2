// Summary: the state of a conversation on this device.

/** @import { Conv, Conversation } from "../rookery.js" */
/** @import { Range } from "./ranges.js" */
/** @import { Roles } from "./roles.js" */
/** @import { Row } from "./row.js" */
/** @import { Timer } from "./timer.js" */

/**
 * State of a conversation, which the list shows without a read. `last`, `recent` and `mentions` are derived from the
 * stored messages.
 *
 * @typedef {object} Summary
 * @property {Conv} conv
 * @property {number} at Time of the newest message. 0 for a conversation that is not in the list.
 * @property {string} [title]
 * @property {Row} [last] Newest message, with its edits.
 * @property {Conversation["reaction"]} [reaction] Newest reaction of another user to a message of this one.
 * @property {string} [deletedLast] Largest `mid` that `last` had when the user deleted it.
 * @property {number} unread Unread messages up to `countedUpTo`, which only the cluster has counted.
 * @property {number} [countedUpTo] Newest `seq` for which `unread` counts. It falls with each page of the history.
 * @property {number} [countedBefore] Number `n` before which these messages lie. Default: unknown.
 * @property {boolean} [isEstimate] Whether `unread` can include read or deleted messages.
 * @property {number[]} recent `seq` of all other unread messages, ascending.
 * @property {number[]} [mentions] `seq` of those that concern the user: see `concern.js`.
 * @property {number[]} [seen] `seq` of the `mentions` that have been on the screen.
 * @property {number[]} [skipped] `seq` of read messages that concern the user, and have not been on the screen. Ascending.
 * @property {[seq: number, answered: string][]} [replies] Unread replies to messages that are not stored.
 * @property {number} received Newest `seq` from the others.
 * @property {number} readUpTo Newest `seq` that the user has read.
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
 * @property {number} [pastUnread] Number of unread messages that are still in an earlier era.
 * @property {{ into: number, messages: Carried[] }} [carried] List of these messages, made at the start of the era `into`.
 */

/** Unread message of an earlier era. @typedef {{ era: number, seq: number, isMention: boolean }} Carried */

/**
 * Last positions of a conversation in each earlier era. `at`: time of its newest message or change then.
 * `unreported`: `seq` in the read report that no node had confirmed.
 *
 * @typedef {Record<number, { at: number, readUpTo: number, unreported?: number, delivered: number, read: number, expired?: Range[] } | undefined>} Past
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

/** Returns the number of unread messages. @param {Summary} summary */
export const unreadOf = ({ unread, recent, pastUnread = 0 }) => unread + recent.length + pastUnread;

/** Returns `owedRead`, or 0. The stored field can be from an earlier era. @param {Summary} summary */
export const owedReadOf = ({ owedRead = 0, readUpTo }) => Math.min(owedRead, readUpTo);

/** Whether the present era has begun with a list of the unread messages. Releases up to 0.6.0 make none. @param {Summary} summary */
export const hasCarriedList = ({ carried, past }) => !!carried && !past?.[carried.into];

/** Returns the unread messages of earlier eras. The stored list counts only with `pastUnread`. @param {Summary} summary */
export const carriedOf = (summary) =>
  (summary.pastUnread && hasCarriedList(summary) && summary.carried?.messages) || [];

/** Whether an unread message concerns the user. @param {Summary} summary */
export const isMentioned = (summary) =>
  summary.mentions?.some((seq) => summary.recent.includes(seq)) ||
  carriedOf(summary).some(({ isMention }) => isMention);

/** Returns the `seq` of the messages that concern the user and have not been on the screen, ascending. @param {Summary} summary */
export const unseenOf = ({ skipped = [], mentions = [], seen = [], readUpTo }) => [
  // Higher numbers are from an earlier era.
  ...skipped.filter((seq) => seq <= readUpTo),
  ...mentions.filter((seq) => seq > readUpTo && !seen.includes(seq)),
];
