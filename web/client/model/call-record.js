// Call record: a call that has rung on this device, or that this device has begun. The web chat writes the records, and the
// views show one in the place of a message that the caller has not sent.

/** @import { Conv } from "../rookery.js" */

/**
 * - `open`: the call goes on, or its message can still be on its way.
 * - `shown`: the message is overdue, and the record stands in for it.
 * - `closed`: the message exists, or the user has deleted the record.
 *
 * @typedef {"open" | "shown" | "closed"} CallState
 */

/**
 * Row of the table `calls`. Times are those of the cluster's clock.
 *
 * @typedef {object} CallRecord
 * @property {string} key
 * @property {Conv} conv
 * @property {CallState} state
 * @property {number} at Time of the first ring that this device knows of.
 * @property {number} since Earliest time at which the call can have begun.
 * @property {number} n Position in the log when the record was written, for the clearing of a chat.
 * @property {number} era
 * @property {string} outcome As in a message of the kind `call`.
 * @property {number} [ms] Length of the connection.
 * @property {string} [call] Id of the call. A push has none.
 * @property {string} [from] Caller. The push for a group names none.
 * @property {boolean} [video] Unknown after a push.
 * @property {number} [ttl_s] Timer of the conversation.
 * @property {string} [line] Key of the message that has closed the record.
 * @property {boolean} [isUnread]
 */

/** Whether the timer of its conversation has ended a record. @param {CallRecord} record @param {number} now */
export const hasDisappeared = ({ at, ttl_s }, now) => !!ttl_s && at + ttl_s * 1_000 <= now;
