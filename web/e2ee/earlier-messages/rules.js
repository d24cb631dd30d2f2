// Rules for earlier messages: for which ones a device asks, which ones another device hands out, and how both write about them. Pure
// rules: no storage and no network.

import { timeText } from "../../client/encryption-port.js";
import { EARLIER, INVITATION, SHARED } from "../content-copies.js";
import { audienceIn, readFields } from "../content-form.js";
import { utf8 } from "../encoding.js";
import { CONTENT_MAX, KEEP_FOR } from "../streams.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Row } from "../../client/encryption-port.js" */
/** @import { Fields, Recorded } from "../content-form.js" */
/** @import { Origin } from "../opened-message.js" */
/** @import { ContentRow } from "../content-copies.js" */
/**
 * Message that this device cannot read. `target` is the message that it is about. `at`: time of the last question.
 * `isHeard`: its author has written after the pause of that question. `prompts`: number of questions that this has caused.
 * `isUnasked`: the last question could not go to the author. `lookedAt`: time of the last search among the stored messages.
 * `header`: a message that the chat does not store, and for which the device asks only once.
 *
 * @typedef {{ mid: string, conv: Conv, from: string, target?: string, since: number, tries: number, at: number, isHeard?: boolean,
 *   prompts?: number, isUnasked?: boolean, lookedAt?: number, header?: Row }} Wanted
 */
/**
 * Facts that decide when and where a device asks.
 *
 * @typedef {object} Circumstances
 * @property {number} now
 * @property {boolean} hasOthers Whether the user has other devices.
 * @property {number} [allSince] Time of an open question for all messages.
 * @property {(wanted: Wanted) => boolean} [isFutile] Whether no rule lets the author of a message answer.
 * @property {(conv: Conv, user: string) => boolean} [isApart] Whether a question in a group would not reach a user.
 * @property {(user: string) => boolean} [isOpenTo] Whether a user may see that the own user is online.
 */
/** Place of an asked message, as far as the conversation of the question does not tell it. @typedef {{ conv?: Conv, target?: string }} Place */
/**
 * Readable message in an answer. Devices of one user also tell each other where it belongs, because the nodes delete old
 * messages. `restores`: number of restores of the cluster since the message got `seq` and `n`. `origin`: conversation and sender
 * of a message without these numbers.
 *
 * @typedef {{ mid: string, kind: string, body: string, conv?: Conv, from?: string, at?: number, seq?: number, n?: number,
 *   reply_to?: string, client?: Record<string, any>, ttl_s?: number, restores?: number, extra?: Record<string, any> }
 *   & Fields & Recorded & { origin?: Origin }} Earlier
 */

/** Kind of a question for messages. */
export const MISSING = ".missing";
export { EARLIER };
/** Kind of an entry of an answer that is no message: see `extras.js`. */
export const EXTRA = ".extra";

/** Time for which answers of other devices of the user are kept. The nodes delete messages before. */
export const EARLIER_FOR = 90 * 86_400_000;

/** Number of messages in a question. */
export const IDS = 100;
/** Number of messages for an answer without a file. */
const PARTS = 20;
export const HOUR = 3_600_000;
/** Pauses after the first questions for one message, in milliseconds. */
const ASK_AGAIN = [60_000, 600_000, HOUR];
/** Longest pause before a question to an author who has been heard from. */
const PAUSE_MAX = 24 * HOUR;
/** Number of questions for one message that the writing of its author causes. */
const PROMPTS_MAX = 12;
/** Time for which an expired question is replaced: the longest absence of an author's device. */
const REPLACED_FOR = 400 * 24 * HOUR;
/** Time in which a user gets a message at most once, in milliseconds. Less than the shortest pause between questions. */
export const AGAIN = 30_000;
/** Time in which a new device can get its messages from another device of the user, before it asks the senders. */
const ALL_WAIT = 60_000;
/** Time that each further device of a user waits for the answer of those before it. */
const TURN = 3_000;

/** Whether a content is for the encryption itself, or still encrypted. */
export const isInternal = (/** @type {string} */ kind) =>
  [INVITATION.kind, MISSING, EARLIER, SHARED, "mls", ".mls", ".sealed", ".device"].includes(kind);

/** Whether another user can ask for an own message. @param {string} kind @param {string} conv @param {string} me */
export const isRepairable = (kind, conv, me) => !isInternal(kind) && conv !== `u:${me}`;

/**
 * Whether a device keeps asking for a message that it cannot read. Silent messages about no other one, and without an end, are
 * mostly those of the encryption itself: see `missed-changes.js`. An invitation is for other devices.
 *
 * @param {{ kind?: string, body?: string, reply_to?: string, ttl_s?: number }} message
 */
export const isWanted = ({ kind, body = "", reply_to: target, ttl_s: ttl }) =>
  !body.includes(" ") && (kind === "mls" || (kind === ".mls" && !!(target || ttl)));

/** Returns the row for a message to ask for. @param {{ mid: string, conv: string, from: string, reply_to?: string }} message @param {number} since */
export const wantedRow = ({ mid, conv, from, reply_to: target }, since) => ({
  table: "wanted",
  key: mid,
  row: { mid, conv, from, target, since, tries: 0, at: 0 },
});

/** Whether the first questions for a message are over, so that the next one waits for its author. @param {Wanted} wanted */
export const isDormant = ({ tries }) => tries > ASK_AGAIN.length;

/** Whether the next question is a later one. A device that was offline leaves out the rest of the first ones. @param {Wanted} wanted @param {number} now */
export const isLate = (wanted, now) => isDormant(wanted) || (wanted.tries > 0 && now - wanted.at > 1.5 * HOUR);

/** @param {Wanted} wanted A dormant one. */
const pauseOf = ({ tries }) => Math.min(HOUR * 2 ** (tries - ASK_AGAIN.length - 1), PAUSE_MAX);

/**
 * Returns the time from which a message of the author causes another question. An author who writes before then has just got the
 * last one.
 *
 * @param {Wanted} wanted
 */
export const promptsFrom = (wanted) =>
  isDormant(wanted) && !wanted.isHeard && (wanted.prompts ?? 0) < PROMPTS_MAX ? wanted.at + pauseOf(wanted) : Infinity;

/** Whether a content counts as its author's writing. Questions do not, or two devices would keep each other asking. @param {{ kind: string }} content */
export const isPrompt = ({ kind }) => kind !== MISSING && kind !== INVITATION.kind;

/** Returns the time of the next question to an author. One that nobody has fetched expires, so it is replaced. @param {Wanted} wanted @param {number} now */
export function dueAt(wanted, now) {
  const { tries, since, at, isHeard } = wanted;
  if (tries && wanted.header) return Infinity;
  // The clock of this device was set back.
  if (!tries || at > now + HOUR) return 0;
  if (!isDormant(wanted)) return at + ASK_AGAIN[tries - 1];
  if (isHeard) return at + pauseOf(wanted);
  return at + KEEP_FOR < since + REPLACED_FOR ? at + KEEP_FOR : Infinity;
}

/** Returns the time of the next question to anybody. @param {Wanted} wanted @param {string} me @param {Circumstances} given */
export function nextQuestionAt(wanted, me, { now, hasOthers, isFutile }) {
  const isOwn = wanted.from === me;
  if (!isOwn && !isFutile?.(wanted)) return wanted.isUnasked ? 0 : dueAt(wanted, now);
  // A device of the user that has missed these questions reports its return.
  return hasOthers && (!isDormant(wanted) || (isOwn && wanted.isHeard)) ? dueAt(wanted, now) : Infinity;
}

/** @param {Wanted} wanted @param {number} now @param {boolean} isUnasked Whether the question has left out the author. @returns {Wanted} */
export function afterQuestion(wanted, now, isUnasked) {
  const { isHeard, isUnasked: _, ...row } = wanted;
  const tries = Math.max(row.tries, isLate(wanted, now) ? ASK_AGAIN.length : 0) + 1;
  return {
    ...row,
    tries,
    at: now,
    ...(isHeard && { prompts: (row.prompts ?? 0) + 1 }),
    ...(isUnasked && { isUnasked }),
  };
}

/**
 * Whether a message is too old for the user's chain, which its record of readers cannot name.
 *
 * @param {string} mid @param {number | undefined} start Time at which the chain began, if it is known. @param {number} now
 */
export const isOutOfReach = (mid, start, now) =>
  start !== undefined && mid < timeText(Math.floor(Math.min(start, now - KEEP_FOR)));

/** Returns the body of a question. @param {Conv} to @param {readonly Wanted[]} rows */
export function questionBody(to, rows) {
  const places = rows.flatMap(({ mid, conv, target }) =>
    target || conv !== to ? [[mid, { conv: conv === to ? undefined : conv, target }]] : [],
  );
  return JSON.stringify({
    mids: rows.map(({ mid }) => mid),
    ...(places.length && { places: Object.fromEntries(places) }),
  });
}

/**
 * Returns the questions that are due, and the time of the next one.
 *
 * @param {readonly Wanted[]} rows @param {string} me @param {Circumstances} given
 * @returns {{ questions: { conv: Conv, mids: string[] }[], next: number }}
 */
export function questionsOf(rows, me, given) {
  const { now, allSince = -Infinity } = given;
  /** @type {Map<Conv, Wanted[]>} */
  const convs = new Map();
  let next = Infinity;
  for (const row of rows) {
    const due = Math.max(nextQuestionAt(row, me, given), allSince + ALL_WAIT);
    if (due > now) {
      next = Math.min(next, due);
      continue;
    }
    const to = routeOf(row, me, given);
    if (!convs.get(to)?.push(row)) convs.set(to, [row]);
  }
  return { questions: [...convs].flatMap(([conv, asked]) => questionsTo(conv, asked)), next };
}

/**
 * Returns the conversation for a question. One first question in a group serves for all authors. A later one spares the other members.
 *
 * @param {Wanted} wanted @param {string} me @param {Circumstances} given @returns {Conv}
 */
function routeOf(wanted, me, { now, isFutile, isApart, isOpenTo }) {
  const { conv, from } = wanted;
  if (from === me || isFutile?.(wanted)) return `u:${me}`;
  return isApart?.(conv, from) || (isLate(wanted, now) && isOpenTo?.(from)) ? `u:${from}` : conv;
}

/** Divides messages into the questions to one conversation. @param {Conv} conv @param {readonly Wanted[]} rows */
export const questionsTo = (conv, rows) =>
  Array.from({ length: Math.ceil(rows.length / IDS) }, (_, i) => ({
    conv,
    mids: rows.slice(i * IDS, (i + 1) * IDS).map(({ mid }) => mid),
  }));

/**
 * Reads a question. With `after`, one for all messages is only about the later part of the log. The devices in `except` have
 * answered it before.
 *
 * @param {string} body
 * @returns {{ all: true, after?: number, except?: unknown[], mids?: undefined } | { all?: undefined, mids: string[], places?: Record<string, Place> }}
 */
export function readQuestion(body) {
  const { all, after, except, mids, places } = Object(JSON.parse(body));
  if (all === true)
    return { all, ...(Number.isSafeInteger(after) && { after }), ...(Array.isArray(except) && { except }) };
  const isList =
    Array.isArray(mids) && mids.length > 0 && mids.length <= IDS && mids.every((mid) => typeof mid === "string");
  if (!isList) throw new Error("a question for missing messages is damaged");
  return { mids, ...(places && { places: Object.fromEntries(mids.map((mid) => [mid, readPlace(places[mid])])) }) };
}

/** @param {unknown} value @returns {Place} */
function readPlace(value) {
  const { conv, target } = Object(value);
  const isGroup = typeof conv === "string" && conv.startsWith("g:");
  return { ...(isGroup && { conv: /** @type {Conv} */ (conv) }), ...(typeof target === "string" && { target }) };
}

/** Returns the messages of an answer, or the description of the file that has them. @param {string} body */
export function readAnswer(body) {
  const { messages, file } = Object(JSON.parse(body));
  if (!Array.isArray(messages) && !file) throw new Error("an answer with earlier messages is damaged");
  return { file, messages: Array.isArray(messages) ? messages.flatMap((message) => readEarlier(message) ?? []) : [] };
}

/** Returns a message of an answer. Undefined if it is none. @param {unknown} value @returns {Earlier | undefined} */
export function readEarlier(value) {
  const { mid, kind, body, conv, from, at, seq, n, reply_to: target, client, ttl_s: ttl, restores } = Object(value);
  if (![mid, kind, body].every((text) => typeof text === "string") || !mid || isInternal(kind)) return;
  if (kind === EXTRA) return { mid, kind, body, extra: Object(Object(value).extra) };
  const isPlaced = /^[ug]:[\w.-]+$/.test(conv) && typeof from === "string" && [at, seq, n].every(Number.isSafeInteger);
  const { e, ...fields } = readFields(Object(value));
  const content = { mid, kind, body, ...fields, ...audienceIn(Object(value)) };
  const origin = { ...(typeof conv === "string" && { conv }), ...(typeof from === "string" && { from }) };
  // The fields of a stored message agree with its envelope.
  if (!isPlaced) return { ...content, ...(e && { e }), ...((origin.conv || origin.from) && { origin }) };
  return {
    ...content,
    conv,
    from,
    at,
    seq,
    n,
    ...(typeof target === "string" && { reply_to: target }),
    ...(client && typeof client === "object" && { client }),
    ...(ttl > 0 && { ttl_s: ttl }),
    ...(Number.isSafeInteger(restores) && restores > 0 && { restores }),
  };
}

/** Whether an answer fits into a message. @param {string} body */
export const isShort = (body) => utf8(JSON.stringify({ kind: EARLIER, body })).length <= CONTENT_MAX;

/**
 * Divides an answer for clusters that store no files. Begins with the newest messages, and leaves out the oldest ones if there
 * are too many.
 *
 * @param {string} text One message in each line. @param {number} [room] Bytes to leave free in each message.
 */
export function shortAnswers(text, room = 0) {
  const bodyOf = (/** @type {string[]} */ lines) => `{${" ".repeat(room)}"messages":[${lines.join()}]}`;
  /** @type {string[][]} */
  const parts = [[]];
  // Each line begins with the id of its message, and the id with the time.
  for (const line of text
    .split("\n")
    .filter((each) => each && isShort(bodyOf([each])))
    .sort()
    .reverse()) {
    const last = parts[parts.length - 1];
    if (isShort(bodyOf([...last, line]))) last.push(line);
    else if (parts.length < PARTS) parts.push([line]);
    else break;
  }
  return parts.map(bodyOf);
}

/**
 * Returns the time for which a device waits before it answers, so that one device of the user does.
 *
 * @param {readonly string[]} devices Active devices of the user. @param {string} own @param {string} [asking] Of the same user.
 */
export const turnOf = (devices, own, asking) =>
  Math.max(
    0,
    devices
      .filter((device) => device !== asking)
      .sort()
      .indexOf(own),
  ) * TURN;

/**
 * Whether a device hands out a message. Another user gets only the messages that the user of this device has sent to
 * that user, or to a group in the time of that user's membership. A bot that only writes gets no message of a group.
 *
 * @param {{ from: string, conv: Conv, isWriter?: boolean }} question @param {string} me
 * @param {Pick<ContentRow, "kind" | "stream" | "users" | "until">} message @param {number} now
 */
export function isFor({ from, conv, isWriter }, me, { kind, stream, users, until = Infinity }, now) {
  if (isInternal(kind) || until <= now) return false;
  if (from === me) return true;
  const isDirect = conv === `u:${from}`;
  // After one of both has left the group, the question comes directly.
  if (stream.startsWith("g:")) return !isWriter && (isDirect || stream === conv) && !!users?.includes(from);
  return isDirect && stream === `${me}>${from}`;
}

/**
 * Whether a message is young enough for a chain that it was not encrypted for.
 *
 * @param {Recorded & { formerKeys?: boolean, mid?: string }} message @param {number} now
 */
export function isRecent({ audience, formerKeys, mid = "" }, now) {
  if (audience) return audience[1] > now - KEEP_FOR;
  // A message of an ended chain gets no record, and its copy can be much younger than the message.
  return !formerKeys || mid > timeText(Math.floor(now - KEEP_FOR));
}

/**
 * Whether a device hands out a message of its user, by the record of its encryption.
 *
 * @param {{ from: string, isWriter?: boolean, isSameChain: boolean, isFirstChain: boolean, isAgreed?: boolean }} asker
 *   `isSameChain`: the record names the present chain of this user. `isFirstChain`: that chain has no predecessor. `isAgreed`: the
 *   user of this device has accepted it.
 * @param {Recorded & { conv: string }} message @param {{ conv: string, readers: Record<string, string> }} record @param {number} now
 */
export function isRecordedFor(
  { from, isWriter, isSameChain, isFirstChain, isAgreed },
  message,
  { conv, readers },
  now,
) {
  if (conv !== message.conv || !Object.hasOwn(readers, from) || (isWriter && conv[0] === "g")) return false;
  // A message for a reader without a recorded chain can have been meant for the chain before a restart.
  return isSameChain || (isRecent(message, now) && (isAgreed || (isFirstChain && !readers[from])));
}

/** Returns the conversation and the sender of a message, as the asking user names them. @param {Pick<ContentRow, "stream" | "from">} row @param {string} asking */
export function originOf({ stream, from: sender }, asking) {
  const [from, to] = stream.split(">");
  return to
    ? { conv: /** @type {Conv} */ (`u:${from === asking ? to : from}`), from }
    : { conv: /** @type {Conv} */ (stream), from: sender };
}

/** Whether an answer counts: that of the own user, or of the sender. @param {string} answering @param {string} me @param {string} sender */
export const isAccepted = (answering, me, sender) => answering === me || answering === sender;
