// Row: a message as the device stores it, its place in the store, and its order in a conversation.
//
// A *relation* is a silent message about another one, its *target*: an edit, a reaction, a vote, a closing or a pin.

import { fileOf } from "./file.js";
import { TIMER } from "./timer.js";

export { parse } from "./content-parser.js";

/** @import { ContentFields, Conv, Events } from "../rookery.js" */
/** @import { Fault } from "../network/http.js" */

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
 * @property {number} [era] Log to which `n` and `seq` belong: see `sources/eras.js`. Default: 0.
 * @property {number} at
 * @property {string} from
 * @property {string} [cid]
 * @property {string} [key] First `cid` of a message that was sent again with another one.
 * @property {string} [kind]
 * @property {string} [body]
 * @property {string} [reply_to]
 * @property {{ kind: string, body: string } | null} [sealed] Encrypted content of an unsent message. `null`: no socket has had it.
 * @property {number} [progress] Uploaded part of a file, 0 to 1. The message is sent after the upload.
 * @property {Record<string, any>} [client]
 * @property {number} [ttl_s]
 * @property {number} [assumedTtl] Timer of the conversation for a message that has arrived erased, and so without `ttl_s`.
 * @property {boolean} [urgent]
 * @property {boolean} [erased]
 * @property {boolean} [edited]
 * @property {boolean} [formerKeys] Whether a device chain that has ended has signed the message.
 * @property {boolean} [cannotPost] Whether the sender of an unreadable silent message could not post when it arrived.
 * @property {[id: string, at: number]} [audience] Record of the readers of an own message, and the time of its encryption.
 * @property {Events["group"]} [change]
 * @property {Fault} [refusal]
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
export const bySeq = (a, b) =>
  (isSameEra(a, b) || a.seq === UNSENT || b.seq === UNSENT ? 0 : a.at - b.at) || a.seq - b.seq;

/** Whether a text has the form of the id of a message. @param {string} text */
export const isMid = (text) => /^[\dA-Z]{26}$/.test(text);

/** Returns the time in the id of a message. @param {string} [mid] */
export const timeOf = (mid = "") => mid.slice(0, 10);

/** Text that comes after the time of each message. */
export const END = "~";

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

/** Whether a row is a message that people have written, and neither a silent one nor a line about a change. @param {Row} row */
export const isContent = (row) => !isSilent(row) && !row.change;

/** Whether the `seq` of a row counts the received messages. Own messages to another user have numbers of their own. @param {Row} row @param {string} me */
export const hasReceivedSeq = ({ conv, from }, me) => conv[0] === "g" || from !== me;

/** Whether a row of the outbox changes a message or the settings of a conversation. @param {Row} row */
export const isChange = (row) => row.kind === ".state" || (isSilent(row) && !!row.reply_to);

/** Whether a row waits for its content. @param {Row} row */
export const isUnreadable = ({ kind }) => kind === "mls" || kind === ".mls";

/** Whether an erasure counts for a row. Nobody can hide the change of a setting. @param {Pick<Row, "kind" | "change">} row */
export const isErasable = ({ kind, change }) => kind !== TIMER && !change;

/** Returns the cluster's time at which a message disappears, or infinity. @param {Pick<Row, "at" | "ttl_s" | "kind" | "change">} row */
export const endOf = (row) => (row.ttl_s && isErasable(row) ? row.at + row.ttl_s * 1_000 : Infinity);

/** Returns the seconds for which a message is shown. Storage and backups go by `ttl_s` alone. @param {Row} row */
export const shownTtlOf = ({ ttl_s, assumedTtl }) => ttl_s ?? assumedTtl;

/** Returns a message without its content. By `ttl_s`, a message that has disappeared differs from a deleted one. @param {Row} row @returns {Row} */
export const stripped = ({ conv, mid, n, seq, era, at, from, cid, key, ttl_s, assumedTtl }) => ({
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
  ...(assumedTtl && { assumedTtl }),
  erased: true,
});

/** Whether a blocked user has written a row in a group. @param {Pick<Row, "conv" | "from">} row @param {{ blocked?: readonly string[] }} context */
export const isBlocked = ({ conv, from }, { blocked }) => conv[0] === "g" && !!blocked?.includes(from);

/** Whether a message has the mark for clear text in an encrypted conversation. @param {{ client?: any }} message */
export const isUnencrypted = ({ client }) => !!client?.unencrypted;

/** Whether a silent message replaces the body of another one. @param {{ kind?: string }} relation */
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

/** Sorts rows of one conversation. A stable sort of rows in the order of their places has one result. @param {Row} a @param {Row} b */
export const byOrder = (a, b) => (isBefore(a, b) ? -1 : Number(isBefore(b, a)));
