// Message actions: reactions, edits, polls, stars, settings, and second attempts after a refusal.

import { withoutContentFields } from "./model/content-fields.js";
import { newCid } from "./model/draft.js";
import { changedStars } from "./model/settings.js";

/** @import { ContentFields, Conversation, Message } from "./rookery.js" */
/** @import { Client } from "./chat.js" */
/** @import { Timer } from "./model/timer.js" */
/** @import { Talk } from "./talk.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "data" | "emit" | "enqueue" | "messages" | "name" | "nodes" | "options"
 *   | "requestFromLeader" | "requestWithRetry" | "signedIn" | "storageState" | "tables" | "talk" | "user">} Host
 */

/** @param {Talk} talk @param {string} question @param {readonly string[]} options */
export function sendPoll(talk, question, options, many = false) {
  return talk.post({ kind: "poll", body: JSON.stringify({ question, options, many }) });
}

/**
 * Sends a silent message about another one.
 *
 * @param {Talk} talk @param {Message} message @param {string} kind @param {string} body @param {ContentFields} [fields]
 */
async function annotate(talk, { mid }, kind, body, fields) {
  if (mid) await talk.post({ ...fields, kind, body, replyTo: mid });
}

/** @param {Talk} talk @param {Message} message @param {string} emoji */
export const react = (talk, message, emoji) => annotate(talk, message, ".reaction", emoji);

/** @param {Talk} talk @param {Message} message @param {string} text @param {ContentFields} [fields] */
export const edit = (talk, message, text, { spans, buttons } = {}) =>
  annotate(talk, message, ".edit", text, { spans, buttons });

/** @param {Talk} talk @param {Message} message @param {readonly number[]} options */
export const vote = (talk, message, options) => annotate(talk, message, ".vote", JSON.stringify(options));

/** Clients that do not know the kind may print the body. @param {Talk} talk @param {Message} message @param {boolean} on */
export const pin = (talk, message, on) => annotate(talk, message, ".pin", on ? "📌" : "");

/** @param {Talk} talk @param {Message} message */
export async function erase({ chat, conv }, { mid = "" }) {
  await chat.requestWithRetry("erase", { conv, mid });
}

/** @param {Talk} talk @param {Message} message @param {boolean} on */
export async function setStarred(talk, { mid }, on) {
  const starred = (talk.state.starred ?? []).filter((other) => other !== mid);
  await setState(talk, { starred: on && mid ? [...starred, mid] : starred });
}

/** @param {Talk} talk @param {Partial<Pick<Conversation, "mutedUntil" | "pinned" | "archived" | "markedUnread">> & { timer?: Timer }} state */
export async function changeSettings(talk, { mutedUntil, markedUnread, ...state }) {
  await setState(talk, {
    ...state,
    ...(mutedUntil !== undefined && { muted_until: mutedUntil }),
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
  // An open page of version 0.2 has no summaries.
  const client = { base: summary?.stateAt ?? 0, changed };
  return chat.talk(`u:${chat.user}`).post({ kind: ".state", body: JSON.stringify({ conv, ...state }), client });
}

/** Sends merged settings again, for new devices and earlier releases: these take the newest message whole. @param {Host} chat */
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

/** @param {Talk} talk @param {Message} message */
function unsent({ chat }, { key }) {
  return [...chat.tables.outbox.values()].find((row) => (row.key ?? row.cid) === key);
}

/** @param {Talk} talk @param {Message} message @param {{ unencrypted?: boolean }} [options] */
export async function sendAgain(talk, message, { unencrypted } = {}) {
  const { chat } = talk;
  const old = unsent(talk, message);
  if (!old?.refusal) return;
  // The message is encrypted again, for the devices of today.
  const isClear = unencrypted && old.refusal.isDowngrade;
  const { refusal, cid, sealed, ...row } = isClear ? withoutContentFields(old) : old;
  const { kind = "", body = "", client } = old;
  if (isClear) Object.assign(row, { sealed: { kind, body }, client: { ...client, unencrypted } });
  else if (client?.unencrypted) row.client = { ...client, unencrypted: undefined };
  // The cluster may remember that it has refused the old `cid`.
  await chat.enqueue({ ...row, key: message.key, cid: newCid(), at: Date.now() }, [{ table: "outbox", key: cid }]);
}

/** @param {Talk} talk @param {Message} message */
export async function discard(talk, message) {
  const { chat, conv } = talk;
  const row = unsent(talk, message);
  if (!row) return false;
  if (!row.refusal && row.progress === undefined) {
    // Without an answer of the tab with the socket, the message may be on its way.
    const isDone = await chat.requestFromLeader(["withdraw", row.cid], 1_000).catch(() => false);
    if (isDone === false) return false;
  }
  await chat.data.commit([{ table: "outbox", key: row.cid, conv }]);
  // The encryption keeps a copy of the text.
  if (row.sealed) chat.emit("discarded", row.sealed.body);
  if (row.progress !== undefined) (await import("./media/send.js")).dropContent(chat, row.key ?? row.cid);
  return true;
}
