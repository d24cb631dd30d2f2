// Withdrawal: the record of a message that the user has deleted before it was sent, or for everyone. It has no content. Its
// table is `self`, because tabs of all releases keep that one intact, and send nothing from it as a message.

import { keyOf } from "./row.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Fault } from "../network/http.js" */
/** @import { Row } from "./row.js" */

/**
 * @typedef {object} Withdrawal
 * @property {Conv} conv
 * @property {string} cid For a sent message: the result of `erasureCid`.
 * @property {string} key Key of the message, which a second attempt with another `cid` shares.
 * @property {number} at Time of writing.
 * @property {string} [mid] Set when the message is sent, or has turned up.
 * @property {number} [settledAt] Time at which the message was erased, was found to be at no node, or got its `refusal`.
 * @property {Fault} [refusal] Reason why a sent message stays.
 */

const PREFIX = "withdrawn ";

/** Returns the key of a record in the table `self`. @param {string} cid */
export const withdrawalKey = (cid) => PREFIX + cid;

/** @param {{ table: string, key: unknown }} change */
export const isWithdrawalChange = ({ table, key }) => table === "self" && `${key}`.startsWith(PREFIX);

/** Whether a change erases a message, or begins or ends the wait for that. @param {{ table: string, key: unknown, row?: any }} change */
export const affectsErasure = (change) => !!change.row?.erased || (isWithdrawalChange(change) && !!change.row?.mid);

/** Returns the name of a sent message's record. The message of another user has no `cid`. @param {{ conv: Conv, mid?: string }} message */
export const erasureCid = ({ conv, mid }) => `erase ${conv} ${mid}`;

/** Returns the record of a sent message. @param {readonly Withdrawal[]} withdrawals @param {{ conv: Conv, mid?: string }} message */
export const erasureOf = (withdrawals, message) =>
  withdrawals.find(({ cid, mid }) => mid === message.mid && cid === erasureCid(message));

/** @param {{ tables: { self: Map<string, any> } }} data @returns {Withdrawal[]} */
export function withdrawalsIn({ tables: { self } }) {
  const withdrawals = [];
  for (const key of self.keys()) if (key.startsWith(PREFIX)) withdrawals.push(self.get(key));
  return withdrawals;
}

/** Whether an own message is the withdrawn one. @param {Withdrawal} withdrawal @param {Row} row */
export const covers = ({ conv, cid, key }, row) => row.conv === conv && (row.cid === cid || keyOf(row) === key);
