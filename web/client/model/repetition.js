// Repetition: the user's edits and timers that a reader may never receive, and the time at which they are sent again. Pure rules.
//
// Nodes know neither kind, so an expired one leaves no gap. `docs/protocol/message-kinds.md` describes the messages.

import { includes } from "./ranges.js";
import { bySeq, isMid, isUnreadable, isValidEdit, parse } from "./row.js";
import { TIMER, timerIn } from "./timer.js";

/** @import { Range } from "./ranges.js" */
/** @import { Row } from "./row.js" */
/**
 * Own change, until its readers have it. It has no content.
 *
 * @typedef {object} Watch
 * @property {number} seq Number of the change.
 * @property {number} since Time of the change.
 * @property {number[]} copies Numbers of the last messages that have carried it, oldest first.
 * @property {number} at Time of the newest one.
 * @property {number} era
 * @property {boolean} [isLocal] Whether this device has made the change.
 */
/** Watches of a conversation, oldest first. The key is `TIMER`, or the id of the edited message. @typedef {Record<string, Watch>} Watches */
/** Positions of a reader, or the common ones of all readers. @typedef {{ delivered: number, expired?: readonly Range[] }} Progress */
/** Entry of a notice about edits. @typedef {[mid: string, target: string, seq: number, at: number]} EditPointer */

/** Kind of the notice that names edits in a group. It has no text, because the group can have newer members. */
export const EDITED = ".edited";
/** Beginning of the `cid` of each message that a device sends by itself, outside the outbox. */
export const AUTOMATIC = "mls-";

const DAY = 86_400_000;
/** Default time for which a message waits for a device. */
const EXPIRY = 30 * DAY;
/** Time for which a change is repeated. The key packages of an absent device end then. */
const REPEAT_FOR = 400 * DAY;
/** Number of watched edits in a conversation. A further one replaces the oldest. */
const EDITS_MAX = 100;
const COPIES_MAX = 16;

/**
 * Returns the watches after a decrypted message of the log. The same object if it changes none.
 *
 * @param {Watches} watches @param {Row} row @param {{ me: string, era: number, isLocal: boolean }} device @returns {Watches}
 */
export function watchesAfter(watches, row, { me, era, isLocal }) {
  const { conv, from, kind, seq, at, cid = "", reply_to: target = "" } = row;
  const isGroup = conv[0] === "g";
  const begun = { seq, since: at, copies: [seq], at, era, ...(isLocal && { isLocal }) };
  if (conv === `u:${me}`) return watches;
  const found = timerIn(row);
  if (found?.isRepeated) {
    // Between two users, each direction has its own numbers.
    const isCopy = found.timer.by === me && (isGroup || from === me);
    return isCopy ? withCopy(watches, TIMER, row, found.timer.seq) : watches;
  }
  if (from !== me) return watches;
  if (found) return withWatch(watches, TIMER, begun);
  if (kind === EDITED)
    return pointersIn(row).reduce((all, [, key, editSeq]) => withCopy(all, key, row, editSeq), watches);
  // Only a record of its readers lets a member ask for an edit.
  if (kind !== ".edit" || !isMid(target) || (isGroup && !row.audience)) return watches;
  return cid.startsWith(AUTOMATIC) ? withCopy(watches, target, row) : withWatch(watches, target, begun);
}

/** @param {Watches} watches @param {string} key @param {Watch} watch @returns {Watches} */
function withWatch(watches, key, watch) {
  const { [key]: _, ...others } = watches;
  const { [TIMER]: timer, ...edits } = { ...others, [key]: watch };
  return { ...(timer && { [TIMER]: timer }), ...Object.fromEntries(Object.entries(edits).slice(-EDITS_MAX)) };
}

/** @param {Watches} watches @param {string} key @param {Row} copy @param {number} [of] Number of the change that it names. @returns {Watches} */
function withCopy(watches, key, { seq, at }, of) {
  const watch = watches[key];
  if (!watch || watch.seq !== (of ?? watch.seq) || watch.copies.includes(seq)) return watches;
  return { ...watches, [key]: { ...watch, copies: [...watch.copies, seq].slice(-COPIES_MAX), at } };
}

/** Returns the valid entries of a notice. An edit is older than its notice. @param {Pick<Row, "body" | "seq" | "at">} notice @returns {EditPointer[]} */
export function pointersIn({ body, seq, at }) {
  const { edits } = Object(parse(body));
  const isId = (/** @type {unknown} */ value) => typeof value === "string" && isMid(value);
  const isUpTo = (/** @type {any} */ value, /** @type {number} */ max) =>
    Number.isSafeInteger(value) && value > 0 && value <= max;
  return (Array.isArray(edits) ? edits.slice(0, EDITS_MAX) : []).filter(
    (each) => Array.isArray(each) && isId(each[0]) && isId(each[1]) && isUpTo(each[2], seq) && isUpTo(each[3], at),
  );
}

/** Returns the body of a notice. @param {readonly Row[]} edits */
export const noticeBody = (edits) =>
  JSON.stringify({ edits: edits.map(({ mid, reply_to: target, seq, at }) => [mid, target, seq, at]) });

/**
 * Decides about a watch. `due`: the last copy has expired for a reader who lacks all others.
 *
 * @param {Watch} watch @param {readonly Progress[]} readers
 * @param {{ now: number, era: number, isGroup: boolean, target?: number }} given `target`: number of the edited message.
 * @returns {"over" | "waiting" | "due"}
 */
export function verdictOn({ copies, since, at, era: own }, readers, { now, era, isGroup, target = 0 }) {
  if (own !== era || since < now - REPEAT_FOR) return "over";
  // A group tells of an expiry only when the member is back.
  const isOverdue = isGroup && at < now - EXPIRY;
  const isLost = (/** @type {Progress} */ { delivered, expired }, /** @type {number} */ seq) =>
    includes(expired, seq) || (isOverdue && seq > delivered);
  const has = (/** @type {Progress} */ { delivered, expired }, /** @type {number} */ seq) =>
    seq <= delivered && !includes(expired, seq);
  // A reader who has missed the edited message sees a gap.
  const lacking = readers.filter((reader) => !copies.some((seq) => has(reader, seq)) && !isLost(reader, target));
  if (!lacking.length) return "over";
  return lacking.some((reader) => isLost(reader, copies[copies.length - 1])) ? "due" : "waiting";
}

/**
 * Returns the watched edit if it is still the last word about its message. An unreadable relation can be a later edit.
 *
 * @param {Watch} watch @param {{ row: Row, relations: readonly Row[] }} message
 */
export function watchedEdit({ seq, copies, era }, { row, relations }) {
  const mayBeEdit = (/** @type {Row} */ each) =>
    isValidEdit(each, row) || (isUnreadable(each) && each.from === row.from);
  const last = relations.filter(mayBeEdit).sort(bySeq).at(-1);
  const isWatched = last?.kind === ".edit" && (last.era ?? 0) === era && [seq, ...copies].includes(last.seq);
  return isWatched ? last : undefined;
}
