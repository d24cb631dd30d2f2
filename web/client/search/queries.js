// Queries: starred messages and calls of all conversations, and the readers of a message.

import { progressOf } from "../model/projection.js";
import { expiredRanges, includes } from "../model/ranges.js";
import { isSameEra } from "../model/row.js";
import { callLineOf, shownCalls } from "../views/call-lines.js";
import { Projector } from "../views/projector.js";

/** @import { Chat, Message } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** @import { Talk } from "../conversations/talk.js" */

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

/** Returns the calls that this device has stored. @param {Chat} given @param {number} count @returns {Promise<Found>} */
export async function recentCalls(given, count) {
  const chat = /** @type {Client} */ (given);
  // The place of a message begins with its time.
  const keys = (await chat.messages.keysOfKind("call")).sort(([, a], [, b]) => (a < b ? 1 : -1));
  /** @type {Message[]} */
  const calls = [];
  while (keys.length && calls.length <= count) {
    for (const row of await chat.messages.rowsOfKind("call", keys.splice(0, count + 1))) {
      const call = chat.talk(row.conv).project(row);
      const isHidden = call.erased || call.blocked || chat.requests.has(row.conv);
      if (!isHidden) calls.push(call);
    }
  }
  calls.push(...shownCalls(chat).map((record) => callLineOf(record, new Projector(chat, record.conv).context)));
  calls.sort((a, b) => b.at - a.at);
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
  const { data, messages } = /** @type {Client} */ (chat);
  const row = await messages.find(conv, mid);
  if (!row || !isSameEra(row, data)) return;
  // The nodes name no member for an expired message from an earlier membership.
  const { joined, expired: missed } = messages.summary(conv);
  if (row.seq < (joined?.seq ?? 0) && includes(missed, row.seq)) return;
  const { receipts } = await chat.call("GET /v1/groups/{group}/receipts", { group: conv.slice(2) });
  // The positions of a member start at the addition, so later members would seem to have read the message.
  const others = new Set([from, ...receipts.flatMap(({ user, since = 0 }) => (since > row.seq ? user : []))]);
  // Below level 6, only the stored lines tell of them.
  const keys = receipts.some(({ since }) => since === undefined) ? await messages.keysOfKind("group", conv) : [];
  for (const other of await messages.rowsOfKind("group", keys)) {
    if (other.change?.change === "added" && other.seq > row.seq && isSameEra(other, row))
      other.change.users.forEach((user) => others.add(user));
  }
  return receipts
    .filter(({ user }) => !others.has(user))
    .map(({ user, read, delivered, expired }) => ({
      user,
      state: progressOf(row.seq, { read, delivered, expired: expiredRanges(expired) }),
    }));
}
