// Message actions: reactions, edits, polls, stars, settings, and second attempts after a refusal.

import { Refusal } from "../network/http.js";
import { CLOSE_POLL, VOTE } from "../model/poll.js";
import { isNoAdmin } from "../model/roles.js";
import { changedStars } from "../model/settings.js";
import * as erasures from "../outbox/erasures.js";
import { findRow, retry } from "../outbox/rows.js";
import * as withdrawals from "../outbox/withdrawals.js";

/** @import { Conversation, Draft, Message } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** @import { Timer } from "../model/timer.js" */
/** @import { Talk } from "./talk.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "data" | "emit" | "messages" | "name" | "nodes" | "options"
 *   | "requestFromLeader" | "requestWithRetry" | "signedIn" | "storageState" | "tables" | "talk" | "user">} Host
 */

/** @param {Talk} talk @param {string} question @param {readonly string[]} options */
export function sendPoll(talk, question, options, many = false) {
  return talk.post({ kind: "poll", body: JSON.stringify({ question, options, many }) });
}

/**
 * Sends a silent message about another one.
 *
 * @param {Talk} talk @param {Message} message @param {string} kind @param {string} body @param {Partial<Draft>} [fields]
 */
async function annotate(talk, { mid }, kind, body, fields) {
  if (mid) await talk.post({ ...fields, kind, body, replyTo: mid });
}

/** @param {Talk} talk @param {Message} message @param {string} emoji */
export const react = (talk, message, emoji) => annotate(talk, message, ".reaction", emoji);

/** @param {Talk} talk @param {Message} message @param {string} text @param {Partial<Draft>} [fields] */
export function edit(talk, message, text, { spans, buttons, mentions } = {}) {
  // Nodes see the list, and could tell an edit from a reaction by an empty one.
  const hasList = mentions && (mentions.length > 0 || message.mentions.length > 0);
  return annotate(talk, message, ".edit", text, { spans, buttons, ...(hasList && { client: { mentions } }) });
}

/** @param {Talk} talk @param {Message} message @param {readonly number[]} options */
export const vote = (talk, message, options) => annotate(talk, message, VOTE, JSON.stringify(options));

/** @param {Talk} talk @param {Message} message */
export async function closePoll(talk, { mid, from, poll }) {
  if (!mid || !poll || poll.closed) return;
  const { user } = talk.chat;
  const isAuthor = from === user;
  if (!isAuthor && (talk.conv[0] !== "g" || isNoAdmin(talk.summary.roles, user)))
    throw new Refusal({ code: "forbidden", message: "only its author or an admin of the group can close a poll" });
  await talk.post({ kind: CLOSE_POLL, body: "", replyTo: mid, ...(!isAuthor && { client: { as_admin: true } }) });
}

/** Clients that do not know the kind may print the body. @param {Talk} talk @param {Message} message @param {boolean} on */
export const pin = (talk, message, on) => annotate(talk, message, ".pin", on ? "📌" : "");

/** @param {Talk} talk @param {Message} message */
export async function erase({ chat, conv }, { mid }) {
  if (!mid) throw new Refusal({ code: "bad_request", message: "the message is not sent yet: use `discard`" });
  await chat.signedIn;
  await erasures.erase(chat, conv, mid);
}

/** @param {Talk} talk @param {Message} message @param {boolean} on */
export async function setStarred(talk, { mid }, on) {
  const starred = (talk.state.starred ?? []).filter((other) => other !== mid);
  await setState(talk, { starred: on && mid ? [...starred, mid] : starred });
}

/** @param {Talk} talk @param {Partial<Pick<Conversation, "mutedUntil" | "mutedExcept" | "pinned" | "archived" | "markedUnread">> & { timer?: Timer }} state */
export async function changeSettings(talk, { mutedUntil, mutedExcept, markedUnread, ...state }) {
  const isNewMute = (mutedUntil ?? 0) > Date.now() && (talk.state.muted_until ?? 0) <= Date.now();
  const except = talk.conv[0] === "g" && (mutedExcept ?? (isNewMute && "mentions"));
  await setState(talk, {
    ...state,
    ...(mutedUntil !== undefined && { muted_until: mutedUntil }),
    ...(except && { muted_except: except }),
    ...(markedUnread !== undefined && { unread: markedUnread }),
  });
}

/** Changes some settings on all devices of the user. @param {Talk} talk @param {Record<string, unknown>} changes */
export async function setState(talk, changes) {
  await talk.chat.signedIn;
  const names = Object.keys(changes).flatMap((name) => (name === "starred" ? changedStars(talk.state, changes) : name));
  await sendState(talk, { ...talk.state, ...changes }, names);
}

/** @param {Talk} talk @param {Talk["state"]} state @param {string[]} changed */
function sendState({ chat, conv, summary }, { seq, ...state }, changed) {
  const client = { base: summary.stateAt ?? 0, changed };
  return chat.talk(`u:${chat.user}`).post({ kind: ".state", body: JSON.stringify({ conv, ...state }), client });
}

/** Sends merged settings again, for new devices, which take the newest message whole. @param {Host} chat */
export async function completeStates(chat) {
  for (const { conv, isStateOwed } of chat.messages.summaries) {
    if (!isStateOwed) continue;
    const talk = chat.talk(conv);
    sendState(talk, talk.state, []).catch((/** @type {unknown} */ error) =>
      console.warn("rookery: cannot send the merged settings:", error),
    );
    await chat.messages.ingest([{ type: "duties", conv, duties: { isStateOwed: undefined } }]);
  }
}

/** @param {Talk} talk @param {Message} message @param {Parameters<typeof retry>[2]} [options] */
export async function sendAgain({ chat, conv }, { key }, options) {
  const row = findRow(chat.data, conv, key);
  if (row) await retry(chat, row, options);
}

/** @param {Talk} talk @param {Pick<Message, "key"> & Partial<Message>} message */
export async function discard({ chat, conv }, message) {
  if (message.mid || !message.key) return false;
  const hasFile = findRow(chat.data, conv, message.key)?.progress !== undefined;
  const isNowhere = await withdrawals.discard(chat, conv, message);
  if (hasFile) (await import("../media/send.js")).dropContent(chat, message.key);
  return isNowhere;
}
