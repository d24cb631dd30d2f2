// Message actions: jumps to a message, reactions, edits, polls, stars, and second attempts after a refusal.

import { withoutContentFields } from "./content-fields.js";
import { Deletions } from "./deletion/rules.js";
import { newCid } from "./kinds.js";
import { changedStars } from "./lists/settings.js";

/** @import { ContentFields, Conversation, Message } from "./rookery.js" */
/** @import { Client } from "./chat.js" */
/** @import { Timer } from "./disappearing/timer.js" */
/** @import { History } from "./history.js" */
/** @import { Row } from "./kinds.js" */
/** @import { Entry, Talk } from "./talk.js" */

/** Number of messages that are loaded after a jump. */
const PAGE = 50;

/**
 * Returns a message of this device or of the cluster.
 *
 * @param {History} talk @param {string} mid @returns {Promise<Row | undefined>}
 */
async function rowOf(talk, mid) {
  const stored = await talk.storedRow(mid);
  const { data } = talk.chat;
  if (stored) return new Deletions(data).has(stored) ? undefined : stored;
  const deletions = new Deletions(data, { withHints: true });
  if (deletions.hasId(mid)) return;
  const rows = await talk.chat.call("GET /v1/messages/{mid}", { mid }).then(
    (row) => [/** @type {Row} */ (row)],
    (error) => {
      if (error.code !== "not_found") throw error;
      return [];
    },
  );
  return (await talk.chat.unseal(rows.filter((row) => !deletions.has({ ...row, era: data.era }))))[0];
}

/** @param {Talk} talk @param {string} mid */
export async function findMessage(talk, mid) {
  await talk.chat.signedIn;
  const row = talk.known.get(mid)?.row ?? (await rowOf(talk, mid));
  return row && talk.project(row);
}

/** Returns the messages after another one, oldest first. @param {Talk} talk @param {Row} row */
async function rowsAfter(talk, { n = 0, mid = "" }) {
  if (n < talk.floor) return (await talk.fetch({ after: n, limit: PAGE })).rows;
  // The place of a message begins with its time.
  const rows = await talk.stored({ from: mid.slice(0, 10), limit: PAGE });
  return rows.slice(rows.findIndex((row) => row.mid === mid) + 1);
}

/** Loads the newest messages of the gap before a message, if there is one. @param {Talk} talk @param {string} mid */
async function narrowGapBefore(talk, mid) {
  const index = talk.entries.findIndex(({ row }) => row.mid === mid);
  const previous = talk.entries[index - 1];
  if (!previous || !talk.gaps.has(previous.row.mid)) return;
  const rows = await talk.rowsBefore(talk.entries[index].row, PAGE);
  if (rows.some((row) => row.mid === previous.row.mid) || rows.every((row) => talk.known.has(row.mid))) {
    talk.gaps.delete(previous.row.mid);
    previous.item = undefined;
  }
  talk.insert(rows);
}

/** @param {Talk} talk @param {Message} message */
export async function loadAround(talk, { mid = "" }) {
  await talk.loading;
  const { known, gaps } = talk;
  if (!known.has(mid)) {
    const row = await rowOf(talk, mid);
    if (!row) return;
    talk.insert([...(await talk.rowsBefore(row, PAGE / 2)), row]);
  } else {
    await narrowGapBefore(talk, mid);
    if (!gaps.has(mid)) return;
  }
  const entry = /** @type {Entry} */ (known.get(mid));
  const rows = await rowsAfter(talk, entry.row);
  // The gap moves behind the loaded messages, unless they reach the next loaded one.
  const next = talk.entries[talk.entries.indexOf(entry) + 1]?.row.mid;
  entry.item = undefined;
  gaps.delete(mid);
  if (next && rows.length && !rows.some((row) => row.mid === next)) gaps.add(rows[rows.length - 1].mid);
  talk.insert(rows);
}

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
function sendState({ chat, conv }, { seq, ...state }, changed) {
  const client = { base: chat.data.talk(conv).stateAt ?? 0, changed };
  return chat.talk(`u:${chat.user}`).post({ kind: ".state", body: JSON.stringify({ conv, ...state }), client });
}

/** Sends merged settings again, for new devices and earlier releases: these take the newest message whole. @param {Client} chat */
export function completeStates(chat) {
  for (const { isStateOwed, ...row } of [...chat.tables.talks.values()]) {
    if (!isStateOwed) continue;
    const talk = chat.talk(row.conv);
    sendState(talk, talk.state, []).catch((/** @type {unknown} */ error) =>
      console.warn("rookery: cannot send the merged settings:", error),
    );
    void chat.data.commit([{ table: "talks", key: row.conv, row }]);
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
