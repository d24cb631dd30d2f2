// Kinds: the message that the user sees, computed from its stored row and the silent messages about it. And the message
// that a node gets, computed from a draft.

import { contentFieldsIn, editedFields, withoutContentFields } from "./content-fields.js";
import { TIMER, timerIn } from "./disappearing/timer.js";
import { Refusal } from "./http.js";
import { fileOf } from "./media/file.js";

/** @import { ContentFields, Conv, Draft, Events, Message } from "./rookery.js" */
/** @import { Fault } from "./http.js" */
/** @import { Letter } from "./rules/effects.js" */

/**
 * Stored message, with the field names of the protocol: a received or sent message, a change of a group, or an unsent
 * message of the outbox.
 *
 * @typedef {RowBase & ContentFields} Row
 */
/**
 * @typedef {object} RowBase
 * @property {Conv} conv
 * @property {string} [mid] Missing while no node has the message.
 * @property {number} [n]
 * @property {number} seq {@link UNSENT} while no node has the message.
 * @property {number} [era] Log to which `n` and `seq` belong: see `eras.js`. Default: 0.
 * @property {number} at
 * @property {string} from
 * @property {string} [cid]
 * @property {string} [key] First `cid` of a message that was sent again with another one.
 * @property {string} [kind]
 * @property {string} [body]
 * @property {string} [reply_to]
 * @property {{ kind: string, body: string }} [sealed] Encrypted content of an unsent message.
 * @property {number} [progress] Uploaded part of a file, 0 to 1. The message is sent after the upload.
 * @property {Record<string, any>} [client]
 * @property {number} [ttl_s]
 * @property {boolean} [urgent]
 * @property {boolean} [erased]
 * @property {boolean} [edited]
 * @property {Events["group"]} [change]
 * @property {Fault} [refusal]
 */

/**
 * Positions in a conversation that decide about check marks, and the messages that the user has starred. `past` has the
 * positions of the eras before `era`. `clockAhead`: time by which this device's clock is ahead of the cluster's.
 *
 * @typedef {{ me: string, delivered: number, read: number, starred: readonly string[], era?: number, past?: Past,
 *   clockAhead?: number, blocked?: readonly string[] }} Context
 */

/**
 * Last positions of a conversation in each earlier era. `at`: time of its newest message or change then.
 *
 * @typedef {Record<number, { at: number, readUpTo: number, delivered: number, read: number } | undefined>} Past
 */

/** Distance between the places of two eras. Larger than each `n`. */
const ERA_STEP = 1e12;

/** `seq` of a message that no node has. Larger than all others, and stores can keep it as JSON. */
export const UNSENT = 1e15;

/** Kind of the silent message that pins or unpins another one. */
export const PIN = ".pin";

/** Kind of the silent message that brings the file for the placeholder of an import. */
export const LATE_FILE = ".file";

/** Returns the full id of a conversation. Nodes also accept the id of a group without `g:`. @param {string} id */
export const conversationId = (id) => /** @type {Conv} */ (/^[\dA-Z]{21,22}$/.test(id) ? `g:${id}` : id);

/** Returns the key of a message, which stays the same from the first moment on. @param {Row} row */
export const keyOf = (row) => row.key ?? row.cid ?? row.mid ?? "";

/**
 * Returns the place of a message in the store of its conversation: by time, then by number. Ids of messages begin with
 * their time, but have a random order within a millisecond. Changes of a group share the time of the message before them, so
 * they need their era, too. Shared messages have no number, and never take the place of another message.
 *
 * @param {Row} row
 */
export const placeOf = ({ mid, n, seq, era = 0, change }) =>
  timeOf(mid) + padded((change ? era * ERA_STEP : 0) + (n ?? 0)) + (n === 0 ? padded(seq) : "");

const padded = (/** @type {number} */ number) => `${number}`.padStart(16, "0");

/**
 * Returns the admin who has shared a message from before the user's membership. Only such messages have the number 0.
 *
 * @param {Pick<Row, "n" | "client">} row @returns {string | undefined}
 */
export const sharedBy = ({ n, client }) => (n === 0 ? client?.shared_by : undefined);

/** Whether two values belong to the same log, so that their numbers can be compared. @param {{ era?: number }} a @param {{ era?: number }} b */
export const isSameEra = (a, b) => (a.era ?? 0) === (b.era ?? 0);

/** Compares messages of one sender, or of one group. @param {Row} a @param {Row} b */
const bySeq = (a, b) => (isSameEra(a, b) || a.seq === UNSENT || b.seq === UNSENT ? 0 : a.at - b.at) || a.seq - b.seq;

/** Whether a text has the form of the id of a message. @param {string} text */
export const isMid = (text) => /^[\dA-Z]{26}$/.test(text);

/** Returns the time in the id of a message. @param {string} [mid] */
export const timeOf = (mid = "") => mid.slice(0, 10);

/** Digits of the time in the id of a message. */
export const DIGITS = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";

/** Returns a time as the id of a message has it. @param {number} at */
export const timeText = (at) =>
  at
    .toString(32)
    .padStart(10, "0")
    .replace(/./g, (digit) => DIGITS[parseInt(digit, 32)]);

/**
 * Whether a row is no entry of the conversation: a reaction, an edit, a vote, or a report of read messages.
 *
 * @param {{ kind?: string, read?: number }} row
 */
export const isSilent = ({ kind, read }) => kind?.[0] === "." || read !== undefined;

/** Whether a row of the outbox changes a message or the settings of a conversation. @param {Row} row */
export const isChange = (row) => row.kind === ".state" || (isSilent(row) && !!row.reply_to);

/** Whether a row waits for its content. @param {Row} row */
export const isUnreadable = ({ kind }) => kind === "mls" || kind === ".mls";

/** Whether an erasure counts for a row. Nobody can hide the change of a setting. @param {Row} row */
export const isErasable = ({ kind, change }) => kind !== TIMER && !change;

/** Returns a message without its content. By `ttl_s`, a message that has disappeared differs from a deleted one. @param {Row} row @returns {Row} */
export const stripped = ({ conv, mid, n, seq, era, at, from, cid, key, ttl_s }) => ({
  conv,
  mid,
  n,
  seq,
  era,
  at,
  from,
  cid,
  key,
  ttl_s,
  erased: true,
});

/** Whether a blocked user has written a row in a group. @param {Pick<Row, "conv" | "from">} row @param {{ blocked?: readonly string[] }} context */
export const isBlocked = ({ conv, from }, { blocked }) => conv[0] === "g" && !!blocked?.includes(from);

/** Whether a message has the mark for clear text in an encrypted conversation. @param {{ client?: any }} message */
export const isUnencrypted = ({ client }) => !!client?.unencrypted;

/** Whether a silent message replaces the body of another one. @param {{ kind?: string }} note */
export const isEdit = ({ kind }) => kind === ".edit" || kind === LATE_FILE;

/** Returns the file of a message. An edit can name another one. @param {{ kind?: string, body?: string }} message */
export const attachmentOf = ({ kind = "", body = "" }) => fileOf({ kind: isEdit({ kind }) ? "media" : kind, body });

/**
 * Whether an edit counts: it is from the author, its message is not erased, and clear text replaces no encrypted text.
 * A file leaves no mark on its message, so only an imported one can get it.
 *
 * @param {Row} edit @param {Row} row
 */
export const isValidEdit = (edit, row) =>
  isEdit(edit) &&
  edit.from === row.from &&
  !row.erased &&
  (!isUnencrypted(edit) || isUnencrypted(row)) &&
  (edit.kind !== LATE_FILE || !!row.client?.import);

/** Returns the copy of a message in the conversation list after a valid edit. @param {Row} row @param {Row} edit @returns {Row} */
export const withEdit = (row, edit) => ({
  ...withoutContentFields(row),
  ...editedFields(row, edit),
  body: edit.body,
  ...(edit.kind === LATE_FILE ? { kind: "media" } : changesText(edit, row) && { edited: true }),
});

/** Whether an edit marks its message. A shared message has the newest text already. @param {Row} edit @param {Row} row */
export const changesText = (edit, row) => edit.kind === ".edit" && (edit.body !== row.body || !!sharedBy(row));

/** Whether the body of a reaction can be shown. An empty one takes the reaction back. @param {string} [body] */
export const isShownReaction = (body) => !!body && body.length < 40;

/**
 * Returns whether a message belongs before another one of the same conversation. Both sides see the same order.
 *
 * @param {Row} a
 * @param {Row} b
 */
export function isBefore(a, b) {
  if (a.conv[0] === "g" || a.from === b.from) return bySeq(a, b) < 0;
  return a.at === b.at ? a.from < b.from : a.at < b.at;
}

/** Content that other programs wrote can have any form. @param {string} [text] */
export function parse(text) {
  try {
    return JSON.parse(text ?? "");
  } catch {
    // The callers treat a damaged body like a missing one.
    return undefined;
  }
}

/** @param {unknown} value @returns {string[]} */
const texts = (value) => (Array.isArray(value) ? value.filter((item) => typeof item === "string") : []);

/**
 * Groups users by the choice that each made last.
 *
 * @template T
 * @param {Iterable<[string, T[]]>} choices
 * @returns {Map<T, string[]>}
 */
function group(choices) {
  /** @type {Map<T, string[]>} */
  const groups = new Map();
  for (const [user, chosen] of choices) {
    for (const choice of new Set(chosen)) groups.set(choice, [...(groups.get(choice) ?? []), user]);
  }
  return groups;
}

/** Returns the mark of a reaction or a poll, if one of its silent messages has it. @param {Row[]} notes */
const markOf = (notes) => (notes.some(isUnencrypted) ? { unencrypted: true } : {});

/** @param {string} body @param {Row[]} votes */
function pollOf(body, votes) {
  const { question, options, many } = Object(parse(body));
  if (typeof question !== "string" || !Array.isArray(options)) return;
  const users = group(votes.map((vote) => [vote.from, [parse(vote.body)].flat().slice(0, many ? options.length : 1)]));
  return {
    question,
    many: !!many,
    options: texts(options).map((text, i) => ({ text, users: users.get(i) ?? [] })),
    ...markOf(votes),
  };
}

/** @param {Row} row @param {Context} context @returns {Message["state"]} */
export function stateOf(row, context) {
  const { conv, from, seq, era = 0, refusal } = row;
  const { me, past } = context;
  const { delivered = 0, read = 0 } = (isSameEra(row, context) ? context : past?.[era]) ?? {};
  if (from !== me) return "received";
  if (refusal) return "refused";
  if (seq === UNSENT) return "waiting";
  return seq <= read || conv === `u:${me}` ? "read" : seq <= delivered ? "delivered" : "sent";
}

/** @param {Row} row @param {Context} context */
export const isStarred = ({ mid = "" }, { starred }) => starred.includes(mid);

/** Returns the line for a message about disappearing messages. @param {Row} row @returns {Message["change"]} */
function timerChangeOf(row) {
  const { conv, seq, at, from: by } = row;
  const found = timerIn(row);
  return found && { conv, seq, at, by, change: "timer", ttl_s: found.timer.ttl_s, repeated: found.isRepeated };
}

/**
 * Returns the message for the user.
 *
 * @param {Row} row
 * @param {readonly Row[]} notes Silent messages about this one.
 * @param {Context} context
 * @returns {Message}
 */
export function project(row, notes, context) {
  const { conv, from, at, mid, kind = "", refusal, ttl_s } = row;
  const change = row.change ?? timerChangeOf(row);
  // The time of an unsent message has not begun.
  const start = row.seq === UNSENT ? Math.max(at, Date.now()) : at + (context.clockAhead ?? 0);
  const expiresAt = ttl_s && !change ? start + ttl_s * 1_000 : undefined;
  const erased = !!row.erased || (expiresAt ?? Infinity) <= Date.now();
  const { body = "", client, reply_to: replyTo, edited } = erased ? /** @type {Partial<Row>} */ ({}) : row;
  // A user's own messages are numbered in their order.
  const sorted = erased ? [] : [...notes].sort(bySeq);
  /** Returns the last message of each user. */
  const newest = (/** @type {string} */ silent) => [
    ...new Map(sorted.filter((note) => note.kind === silent).map((note) => [note.from, note])).values(),
  ];
  const edits = sorted.filter((note) => isValidEdit(note, row));
  const hasFile = edits.some((note) => note.kind === LATE_FILE);
  // A client that still shows the placeholder edits it as a text.
  const edit = edits.findLast((note) => !hasFile || fileOf({ kind: "media", body: note.body ?? "" }));
  const reactions = newest(".reaction").filter((note) => isShownReaction(note.body) && !isBlocked(note, context));
  return {
    key: keyOf(row),
    conv,
    from,
    at,
    kind: hasFile ? "media" : kind,
    body: change ? "" : (edit?.body ?? body),
    state: stateOf(row, context),
    reactions: [...group(reactions.map((note) => [note.from, [note.body ?? ""]]))].map(([emoji, users]) => ({
      emoji,
      users,
      ...markOf(reactions.filter((note) => note.body === emoji)),
    })),
    edited: (edit?.kind === ".edit" && edits.some((note) => changesText(note, row))) || !!edited,
    erased,
    mentions: texts(client?.mentions),
    ...(!erased && (edit ? editedFields(row, edit) : contentFieldsIn(row))),
    ...(!erased && isUnreadable(row) && { unreadable: true }),
    starred: isStarred(row, context),
    blocked: !change && isBlocked(row, context),
    gapAfter: false,
    sharedBy: sharedBy(row),
    mid,
    client,
    replyTo,
    expiresAt,
    progress: row.progress,
    poll: kind === "poll" ? pollOf(body, newest(".vote")) : undefined,
    refusal: refusal && new Refusal(refusal),
    change,
  };
}

let last = 0;

/** Returns an id for a message. Later ids of a device come later in the order of the alphabet. */
export function newCid() {
  last = Math.max(last + 1, Date.now());
  return last.toString(36) + Math.random().toString(36).slice(2, 9);
}

/**
 * Returns the parameters of `send`.
 *
 * @param {string} to
 * @param {string | (Omit<Draft, "replyTo"> & { replyTo?: Draft["replyTo"] })} draft
 * @param {string} [cid]
 * @returns {Letter}
 */
export function letterOf(to, draft, cid = newCid()) {
  const {
    kind = "text",
    body,
    replyTo,
    client,
    ttl,
    mentions,
    urgent,
  } = typeof draft === "string" ? { body: draft } : draft;
  return JSON.parse(
    JSON.stringify({
      to,
      cid,
      kind,
      body,
      urgent,
      reply_to: Object(replyTo).mid ?? replyTo,
      client: mentions?.length ? { ...client, mentions } : client,
      ttl_s: ttl,
    }),
  );
}
