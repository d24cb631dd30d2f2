// Rows: the writes to the table `outbox`. Only this folder changes that table, which ESLint checks.
//
// Any tab adds and removes rows. Only the tab with the socket moves them through their stages.

import { DELETE } from "../model/deletion.js";
import { newCid } from "../model/draft.js";
import { UNSENT, keyOf } from "../model/row.js";
import { advance, isUnsent } from "./stages.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Change, Data, OutboxRow } from "../storage/data.js" */
/** @import { Host } from "./host.js" */
/** @import { Event } from "./stages.js" */

/** Returns the change that stores a row. @param {OutboxRow} row @returns {Change} */
export const changeOf = (row) => ({ table: "outbox", key: row.cid, row });

/** Returns the change that removes a row. @param {Pick<OutboxRow, "cid" | "conv">} row @returns {Change} */
export const removalOf = ({ cid, conv }) => ({ table: "outbox", key: cid, conv });

/** Returns the change for the event `sent`. @param {Pick<Data, "tables">} data @param {string} cid @param {Row} sent @returns {Change} */
export const confirmationOf = ({ tables }, cid, sent) => ({
  table: "outbox",
  key: cid,
  sent,
  isLocal: tables.outbox.has(cid),
});

/** Returns the row of a message that an application shows. @param {Pick<Data, "tables">} data @param {Conv} conv @param {string} key */
export const findRow = ({ tables }, conv, key) =>
  [...tables.outbox.values()].find((row) => row.conv === conv && keyOf(row) === key);

/**
 * Whether a row can record that it has not been sent. Without encryption, the end of that record would cost a write of its own.
 * So only a message that has to wait gets one, in a store that no tab shares.
 *
 * @param {Host} chat
 */
export const canProveUnsent = ({ options, link }) => !!options.seal || (!!options.store && link.value.state !== "live");

/** Stores changes, and then lets the tab with the socket send. @param {Host} chat @param {Change[]} changes @param {AbortSignal} [signal] */
async function store(chat, changes, signal) {
  await chat.data.commit(changes, signal);
  chat.leader?.submit();
}

/**
 * Adds a message.
 *
 * @param {Host} chat @param {OutboxRow} written
 * @param {{ isRepeatable?: boolean, more?: Change[] }} [options] `isRepeatable`: the caller has chosen the `cid`, so a node may
 *   have the message already. `more`: changes of other tables for the same write.
 */
export function add(chat, written, { isRepeatable, more = [] } = {}) {
  const row = !isRepeatable && canProveUnsent(chat) ? { ...written, sealed: null } : written;
  return store(chat, [...more, { ...changeOf(row), isNew: !isRepeatable || isUnsent(row) }]);
}

/** Stores the stage that follows an event, unless the row is gone. @param {Host} chat @param {string} cid @param {Event} event @param {AbortSignal} [signal] */
export async function move(chat, cid, event, signal) {
  const old = chat.data.tables.outbox.get(cid);
  const row = old && advance(old, event);
  if (row && row !== old && !signal?.aborted) await store(chat, [changeOf(row)], signal);
}

/** The same for all rows, in one write. @param {Host} chat @param {Event} event @param {AbortSignal} [signal] */
export async function moveAll({ data }, event, signal) {
  const changes = [...data.tables.outbox.values()].flatMap((old) => {
    const row = advance(old, event);
    return row === old ? [] : changeOf(row);
  });
  if (changes.length) await data.commit(changes, signal);
}

/** Shows the progress of an upload in all tabs, without a write. @param {Host} chat @param {OutboxRow} old @param {number} part */
export function showProgress(chat, old, part) {
  const row = advance(old, { is: "progress", part });
  if (row.progress !== old.progress) chat.share({ changes: [changeOf(row)] });
}

/** Removes a row that is refused, or whose message is stored. @param {Pick<Host, "data">} chat @param {Pick<OutboxRow, "cid" | "conv">} row */
export const remove = ({ data }, row) => data.commit([removalOf(row)]);

/** Sends a refused message again. @param {Host} chat @param {OutboxRow} old @param {{ unencrypted?: boolean, confirmed?: boolean }} [options] */
export async function retry(chat, old, { unencrypted, confirmed } = {}) {
  if (!old.refusal) return;
  const isProven = canProveUnsent(chat);
  const row = advance(old, { is: "retried", cid: newCid(), at: Date.now(), isProven, unencrypted, confirmed });
  await store(chat, [removalOf(old), { ...changeOf(row), isNew: isUnsent(old) }]);
}

/** Sends refused deletions again, for example after the approval of this device. @param {Host} chat */
export function retryDeletions(chat) {
  for (const row of [...chat.data.tables.outbox.values()]) if (row.kind === DELETE) void retry(chat, row);
}

/** Returns the `seq` in the unsent read report of a conversation, or 0. @param {Pick<Data, "tables">} data @param {Conv} conv */
export const unreportedRead = ({ tables }, conv) => tables.outbox.get(`read ${conv}`)?.read ?? 0;

/** Returns the report that the user has read a conversation up to `seq`. @param {Pick<Data, "tables">} data @param {Conv} conv @param {number} seq @returns {OutboxRow} */
export function reportOf(data, conv, seq) {
  const read = Math.max(seq, unreportedRead(data, conv));
  return { conv, cid: `read ${conv}`, read, seq: UNSENT, at: Date.now(), from: "" };
}

/** Adds a read report to the outbox. @param {Host} chat @param {Conv} conv @param {number} seq @param {Change[]} [more] */
export function reportRead(chat, conv, seq, more = []) {
  const row = reportOf(chat.data, conv, seq);
  return store(chat, [...more, changeOf(row)]);
}
