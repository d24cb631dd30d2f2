// Withdrawals: the deletion of an unsent message, in any tab.
//
// Promises: one write removes the row and records its `cid`. The record outranks each late write of that row, so no tab
// sends the message afterwards. `eraser.js` erases it if a node has it nevertheless.

import { withdrawalKey, withdrawalsIn } from "../model/withdrawal.js";
import { changeOf, findRow, removalOf } from "./rows.js";
import { isUnsent } from "./stages.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Withdrawal } from "../model/withdrawal.js" */
/** @import { Change, Data, OutboxRow } from "../storage/data.js" */
/** @import { TabHost } from "./host.js" */

/** Time in which the tab with the socket answers, in milliseconds. */
const ANSWER_WAIT = 1_000;

/** @param {Data} data @param {string} cid @returns {Withdrawal | undefined} */
export const withdrawalOf = ({ tables }, cid) => tables.self.get(withdrawalKey(cid));

/** Returns the changes that store a record, and remove its row. @param {Withdrawal} row @returns {Change[]} */
export const recordOf = (row) => [{ table: "self", key: withdrawalKey(row.cid), row }, removalOf(row)];

/** Returns the changes that end a record. A late write can have stored its row again. @param {Withdrawal} withdrawal @returns {Change[]} */
export const endOf = (withdrawal) => [removalOf(withdrawal), { table: "self", key: withdrawalKey(withdrawal.cid) }];

/**
 * Returns whether the record is stored.
 *
 * @param {Data} data @param {Pick<OutboxRow, "conv" | "cid" | "key" | "at">} row
 * @param {{ isNowhere?: boolean, signal?: AbortSignal }} options `isNowhere`: no node has the message, so nothing is left to do.
 */
export function withdraw(data, { conv, cid, key = cid, at }, { isNowhere, signal }) {
  const withdrawal = withdrawalOf(data, cid) ?? { conv, cid, key, at };
  return data.commit(recordOf(isNowhere ? { settledAt: Date.now(), ...withdrawal } : withdrawal), signal);
}

/**
 * Deletes a message that an application shows as unsent. Returns true only if no node will ever have it.
 *
 * @param {TabHost} chat @param {Conv} conv @param {{ key: string, at?: number }} message
 */
export async function discard(chat, conv, { key, at = Date.now() }) {
  const { data } = chat;
  const row = findRow(data, conv, key);
  const isAlone = !!chat.options.store && !chat.leader;
  let isNowhere = isAlone && !!row && isUnsent(row);
  // A late copy of a settled record could outlast its end, and hide a message that the node has refused to erase.
  const isSettled = !row && !!withdrawalOf(data, key)?.settledAt;
  // The write of that record can still wait for space.
  if (isSettled) await data.idle;
  // Without a row, the message has been sent since the application has shown it.
  const isStored = isSettled ? !data.isClosed : await withdraw(data, row ?? { conv, cid: key, at }, { isNowhere });
  if (!isStored || data !== chat.data) return false;
  if (!isAlone) isNowhere = await askLeader(chat, row?.cid ?? key);
  // The encryption keeps a copy of the text. A message that turns up needs it.
  if (isNowhere && row?.sealed) chat.emit("discarded", row.sealed.body);
  return isNowhere;
}

/** Makes sure that the tab with the socket carries out the withdrawals of earlier pages. @param {TabHost} chat */
export function remindLeader(chat) {
  const open = withdrawalsIn(chat.data).find(({ settledAt }) => !settledAt);
  if (open) void askLeader(chat, open.cid);
}

/** Only the tab with the socket knows whether a message has left. A frozen one loses the socket. @param {TabHost} chat @param {string} cid */
async function askLeader(chat, cid) {
  const answer = await chat.requestFromLeader(["withdrawn", { cid }], ANSWER_WAIT).catch(() => {
    // The next line handles a missing answer.
  });
  if (typeof answer !== "boolean") chat.tabs?.claimFromUnable();
  return answer === true;
}

/**
 * Returns the changes of another tab without rows that would undo a later step.
 *
 * @param {Data} data @param {Change[]} changes
 * @param {boolean} [isLate] Whether this tab has read the table since their write began.
 */
export const withoutOutdatedRows = (data, changes, isLate) =>
  changes.filter(({ table, row }) => {
    if (table !== "outbox" || !row) return true;
    // A program can send a discarded message again.
    const isRevived = () => changes.some((change) => change.key === withdrawalKey(row.cid) && !change.row);
    return !(withdrawalOf(data, row.cid) && !isRevived()) && !(isLate && !row.mid && !row.refusal);
  });

/** Removes the withdrawn rows that a late write of another tab has stored again. @param {Data} data @param {Change[]} changes */
export function removeLateRows(data, changes) {
  const late = changes.filter(({ table, row }) => table === "outbox" && row && withdrawalOf(data, row.cid));
  if (late.length) void data.commit(late.map(({ row }) => removalOf(row)));
}

/** Returns all that a tab has written before it knew the others. @param {Data} data @param {Set<string>} older Rows that it has found. */
export const changesSince = (data, older) => [
  ...[...data.tables.outbox.values()].filter(({ cid }) => !older.has(cid)).map(changeOf),
  ...withdrawalsIn(data)
    .filter(({ settledAt }) => !settledAt)
    .flatMap(recordOf),
];
