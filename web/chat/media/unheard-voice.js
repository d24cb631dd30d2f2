// Unheard voice messages: those that were unread when this device got them, until it plays them.
//
// So the history, a restored backup and messages that the user has read on another device before have no mark.

import { fileOf, messageIn } from "../../client/internal.js";
import { formOf } from "../messages/message-text.js";

/** @import { Chat, Message } from "../../client/rookery.js" */
/** @import { Change, Client, Row } from "../../client/internal.js" */

/** Key of their ids in the table `self`, oldest first. */
const KEY = "unheard";
/** Number of the newest ones that keep their mark. */
const UNHEARD_MAX = 1_000;

/** @param {Chat} chat @returns {readonly string[]} */
const unheardOf = (chat) => /** @type {Client} */ (chat).tables.self.get(KEY) ?? [];

/** @param {Chat} chat @param {readonly string[]} row */
const store = (chat, row) => void (/** @type {Client} */ (chat).data.commit([{ table: "self", key: KEY, row }]));

/** @param {Chat} chat @param {Message} message */
export const isUnheard = (chat, { mid = "" }) => unheardOf(chat).includes(mid);

/** @param {Chat} chat @param {Message} message */
export function markHeard(chat, message) {
  const others = unheardOf(chat).filter((mid) => mid !== message.mid);
  if (isUnheard(chat, message)) store(chat, others);
}

/** Calls a listener when any tab changes a mark. Returns the function that ends this. @param {Chat} chat @param {() => void} listener */
export const watchUnheard = (chat, listener) =>
  /** @type {Client} */ (chat).on("changed", (/** @type {Change[]} */ changes) => {
    if (changes.some(({ key }) => key === KEY)) listener();
  });

/** Marks voice messages as they are stored. @param {Chat} chat */
export function markNewVoiceMessages(chat) {
  const client = /** @type {Client} */ (chat);
  client.on("changed", (/** @type {Change[]} */ changes) => {
    const mids = changes.map(messageIn).flatMap((row) => (row?.mid && isUnreadVoice(client, row) ? row.mid : []));
    if (!mids.length) return;
    // The other listeners must get the message before its mark.
    queueMicrotask(() => {
      const known = unheardOf(chat);
      const all = new Set([...known, ...mids]);
      if (all.size > known.length) store(chat, [...all].sort().slice(-UNHEARD_MAX));
    });
  });
}

/** @param {Client} chat @param {Row} row */
function isUnreadVoice({ messages, user }, row) {
  if (row.kind !== "media" || row.from === user || row.client?.import) return false;
  const file = row.seq > messages.summary(row.conv).readUpTo && fileOf({ kind: row.kind, body: row.body ?? "" });
  return !!file && formOf(file) === "voice";
}
