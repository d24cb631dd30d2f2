// Missed changes: edits and timers for which this device has no placeholder, and for which it asks their authors.
//
// A notice names the edits that have expired in a group. And from outside, a timer or a repeated edit looks like a message of the
// encryption itself, which nobody sends again. So a new device asks for such unreadable messages only once.

import { EDITED, TIMER, messagesOf, pointersIn, sharedBy, withRight } from "../../client/encryption-port.js";
import { storeCopies } from "../chat-rows.js";
import { clusterTime, opened } from "../opened-message.js";
import { wantedRow } from "./rules.js";

/** @import { Conv, Events } from "../../client/rookery.js" */
/** @import { ChatPort, Row } from "../../client/encryption-port.js" */
/** @import { Handed } from "../opened-message.js" */
/** @import { OwnDevice } from "../own-device.js" */
/** @import { Vault } from "../vault.js" */

/** Key in the table `self`. */
const FIRST_UNREADABLE = "first unreadable";

/**
 * Asks for the edits in a notice that this device lacks. Returns whether there are any.
 *
 * @param {ChatPort} chat @param {Vault} vault @param {Pick<Row, "from" | "body" | "seq" | "at" | "n"> & { conv: string }} notice
 */
export async function takeNotice(chat, vault, notice) {
  const { from, n = nextNumber(chat) } = notice;
  const conv = /** @type {Conv} */ (notice.conv);
  const messages = messagesOf(chat);
  /** @type {(Row & { mid: string })[]} */
  const lacking = [];
  for (const [mid, target, seq, at] of conv[0] === "g" ? pointersIn(notice) : []) {
    const [row, relations] = await Promise.all([messages.find(conv, target), messages.relations(conv, target)]);
    if (row?.from !== from || row.erased || sharedBy(row) || (await vault.get("wanted", mid))) continue;
    if (relations.some((each) => each.mid === mid) || (await messages.find(conv, mid))) continue;
    lacking.push({ conv, mid, from, at, seq, n, era: chat.data.era, kind: ".mls", reply_to: target });
  }
  if (!lacking.length) return false;
  await vault.write(lacking.map((row) => wantedRow(row, Date.now())));
  await storeCopies(chat, lacking);
  return true;
}

/**
 * Asks for an unreadable silent message that names no other one. Returns whether it does so.
 *
 * A question is such a message, too. To let two devices end, only messages from before the first unreadable one count.
 *
 * @param {ChatPort} chat @param {OwnDevice} device @param {Vault} vault @param {Events["message"] & { n?: number }} message
 */
export async function askOnce(chat, device, vault, message) {
  const { mid, from, at, seq, n = nextNumber(chat), kind, body = "" } = message;
  if (kind !== ".mls" || body.includes(" ") || from === device.user) return false;
  const conv = /** @type {Conv} */ (message.conv);
  return vault.locked(async () => {
    const key = device.keys?.publicKey;
    const stored = await vault.get("self", FIRST_UNREADABLE);
    const first = stored?.key === key ? stored : undefined;
    if ((first && at > first.at) || (await vault.get("wanted", mid))) return false;
    const { row, ...place } = wantedRow(message, Date.now());
    const { roles } = messagesOf(chat).summary(conv);
    const header = withRight(roles, { conv, mid, from, at, seq, n, era: chat.data.era, kind });
    // A device that waits for its approval sends no questions.
    const isFirst = !first && device.state.peek().state === "active";
    const mark = { table: "self", key: FIRST_UNREADABLE, row: { key, at: Math.max(at, clusterTime(chat)) } };
    await vault.write([{ ...place, row: { ...row, header } }, ...(isFirst ? [mark] : [])]);
    return true;
  });
}

/** Takes the answer to such a question. Other kinds are of no use any more. @param {ChatPort} chat @param {Vault} vault @param {Row} header @param {Handed} answer */
export async function takeAskedOnce(chat, vault, header, answer) {
  const row = opened(header, answer, clusterTime(chat));
  if (row?.kind === EDITED) await takeNotice(chat, vault, row);
  // As a copy, each repetition of a timer would get a line.
  else if (row?.kind === TIMER || row?.kind === ".edit")
    await messagesOf(chat).ingest([{ type: "page", conv: row.conv, rows: [row] }]);
}

/** Returns the number for a message of the log, whose event the encryption does not get. @param {ChatPort} chat */
const nextNumber = ({ data }) => (data.position?.n ?? 0) + 1;
