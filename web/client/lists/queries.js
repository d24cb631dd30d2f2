// Queries: starred messages and calls of all conversations, and the readers of a message.

import { isSameEra, placeOf } from "../kinds.js";

/** @import { Chat, Message } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** @import { Row } from "../kinds.js" */
/** @import { Talk } from "../talk.js" */

/** Number of stored messages that are read at once. */
const PAGE = 500;

/** Messages, newest first. `isPartial`: some could not be loaded. @typedef {{ messages: Message[], hasMore: boolean, isPartial?: boolean }} Found */

/** @param {Chat} chat @param {number} count @returns {Promise<Found>} */
export async function starredMessages(chat, count) {
  const stars = chat.conversations.value
    .map(({ conv }) => /** @type {Talk} */ (chat.talk(conv)))
    .flatMap((talk) => (talk.state.starred ?? []).map((mid) => ({ talk, mid })))
    .sort((a, b) => (a.mid < b.mid ? 1 : -1));
  const results = await Promise.allSettled(stars.slice(0, count).map(({ talk, mid }) => talk.find(mid)));
  const messages = results.flatMap((result) => (result.status === "fulfilled" && result.value) || []);
  return {
    messages: messages.filter(({ erased }) => !erased),
    hasMore: stars.length > count,
    isPartial: results.some(({ status }) => status === "rejected"),
  };
}

/** Returns the calls that this device has stored. @param {Chat} chat @param {number} count @returns {Promise<Found>} */
export async function recentCalls(chat, count) {
  /** One more than wanted. @type {Message[]} */
  let calls = [];
  for (const { conv, request } of chat.conversations.value) {
    if (request) continue;
    const talk = /** @type {Talk} */ (chat.talk(conv));
    for await (const rows of storedPages(talk)) {
      const found = rows.filter(({ kind }) => kind === "call").map((row) => talk.project(row));
      calls.push(...found.filter(({ erased, blocked }) => !erased && !blocked));
      calls = calls.sort((a, b) => b.at - a.at).slice(0, count + 1);
      if (calls.length > count && rows[rows.length - 1].at < calls[count].at) break;
    }
  }
  return { messages: calls.slice(0, count), hasMore: calls.length > count };
}

/**
 * Returns the recipients of an own message, by how far it got. Undefined if a restore of the cluster has lost that.
 *
 * @param {Chat} chat @param {Message} message
 * @returns {Promise<{ user: string, state: Message["state"] }[] | undefined>}
 */
export async function recipientsOf(chat, { conv, mid = "", from, state }) {
  if (conv[0] === "u") return conv === `u:${from}` ? [] : [{ user: conv.slice(2), state }];
  const { data } = /** @type {Client} */ (chat);
  const talk = /** @type {Talk} */ (chat.talk(conv));
  const row = talk.known.get(mid)?.row ?? (await talk.storedRow(mid));
  if (!row || !isSameEra(row, data)) return;
  const { receipts } = await chat.call("GET /v1/groups/{group}/receipts", { group: conv.slice(2) });
  // The positions of a member start at the addition, so later members would seem to have read the message.
  const others = new Set([from]);
  for await (const rows of storedPages(talk)) {
    for (const { change } of rows.filter((each) => each.seq > row.seq && isSameEra(each, row))) {
      if (change?.change === "added") change.users.forEach((user) => others.add(user));
    }
    if (placeOf(rows[rows.length - 1]) <= placeOf(row)) break;
  }
  return receipts
    .filter(({ user }) => !others.has(user))
    .map(({ user, read, delivered }) => ({
      user,
      state: read >= row.seq ? "read" : delivered >= row.seq ? "delivered" : "sent",
    }));
}

/** Returns the stored messages of a conversation, newest first. @param {Talk} talk */
async function* storedPages(talk) {
  /** @type {Row[]} */
  let rows = [];
  while ((rows = await talk.storedBefore(rows.at(-1), PAGE)).length) yield rows;
}
