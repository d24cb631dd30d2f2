// Withdrawal: the record of an unsent message that the user has deleted. It has no content. Its table is `self`, because tabs of
// all releases keep that one intact.

import { keyOf } from "./row.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Row } from "./row.js" */

/**
 * @typedef {object} Withdrawal
 * @property {Conv} conv
 * @property {string} cid
 * @property {string} key Key of the message, which a second attempt with another `cid` shares.
 * @property {number} at Time of writing.
 * @property {string} [mid] Set when the message has turned up.
 * @property {number} [settledAt] Time at which the message was erased, or was found to be at no node.
 */

const PREFIX = "withdrawn ";

/** Returns the key of a record in the table `self`. @param {string} cid */
export const withdrawalKey = (cid) => PREFIX + cid;

/** @param {{ table: string, key: unknown }} change */
export const isWithdrawalChange = ({ table, key }) => table === "self" && `${key}`.startsWith(PREFIX);

/** @param {{ tables: { self: Map<string, any> } }} data @returns {Withdrawal[]} */
export function withdrawalsIn({ tables: { self } }) {
  const withdrawals = [];
  for (const key of self.keys()) if (key.startsWith(PREFIX)) withdrawals.push(self.get(key));
  return withdrawals;
}

/** Whether an own message is the withdrawn one. @param {Withdrawal} withdrawal @param {Row} row */
export const covers = ({ conv, cid, key }, row) => row.conv === conv && (row.cid === cid || keyOf(row) === key);
