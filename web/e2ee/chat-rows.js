// Chat rows: readable messages in the local data of the chat, for other devices of the user and from them.

import { Deletions } from "../client/deletion/rules.js";
import { replaces, timerIn } from "../client/disappearing/timer.js";
import {
  isBefore,
  isSilent,
  isUnencrypted,
  isValidEdit,
  placeOf,
  sharedBy,
  timeOf,
  withEdit,
} from "../client/kinds.js";
import { forgetContent } from "./content-copies.js";
import { fieldsIn, writtenFields } from "./content-form.js";
import { withRetry } from "./device-directory.js";
import { isInternal } from "./earlier-messages/rules.js";
import { envelopeOf } from "./envelope.js";

/** @import { Conv, Key } from "../client/rookery.js" */
/** @import { Client } from "../client/chat.js" */
/** @import { Change, TalkRow } from "../client/data.js" */
/** @import { Row } from "../client/kinds.js" */
/** @import { Content } from "./content-copies.js" */
/** @import { Earlier } from "./earlier-messages/rules.js" */
/** @import { Vault } from "./vault.js" */
/** Place of a message in the data of the chat. @typedef {Pick<Row, "conv" | "mid" | "kind" | "reply_to">} Place */

/** Number of rows that are read at once. */
const PAGE = 500;
/** Number of rows on each side of a place in which the change of a group is looked for. */
const NEAR = 50;
/** Number of messages in a request. */
const REQUEST_PAGE = 200;

/**
 * Whether two messages have the same content, sender and place.
 *
 * @param {Partial<Omit<Row, "conv" | "client">>} a @param {Partial<Omit<Row, "conv" | "client">>} b
 */
export const isSame = (a, b) =>
  /** @type {const} */ (["from", "kind", "body", "at", "seq", "reply_to"]).every((name) => a[name] === b[name]);

/**
 * Returns a stored message without its mark, if another device of the user has it from the time before the encryption.
 *
 * @param {Row} row @param {Earlier} own @returns {Row | undefined}
 */
export const unmarked = (row, own) =>
  isUnencrypted(row) && !isUnencrypted(own) && isSame(row, own) ? { ...row, client: own.client } : undefined;

/**
 * Returns a stored message in the form for other devices of the user. Undefined if they cannot use it.
 *
 * @param {Row} row @param {number} now @param {number} [present] Era of the present log.
 */
export function earlierOf(row, now, present = 0) {
  const { mid, kind, body, conv, from, at, seq, n, era = 0, reply_to, client, ttl_s, erased, change, refusal } = row;
  const isOver = at + (ttl_s ?? Infinity) * 1_000 <= now;
  // Settings of conversations are not encrypted, so each device has them.
  if (
    !mid ||
    !kind ||
    body === undefined ||
    n === undefined ||
    erased ||
    change ||
    refusal ||
    isOver ||
    kind === ".state" ||
    isInternal(kind)
  )
    return;
  return /** @type {Earlier} */ ({
    mid,
    kind,
    body,
    ...writtenFields(row),
    conv,
    from,
    at,
    seq,
    n,
    reply_to,
    client,
    ttl_s,
    restores: present - era || undefined,
  });
}

/** Returns the row for a message from another device of the user. @param {Earlier} message @param {number} [present] Era of the present log. */
export function rowOf({ restores = 0, ...row }, present = 0) {
  const era = present - restores;
  return /** @type {Row} */ (era ? { ...row, era } : row);
}

/**
 * Returns all readable messages of this device, page by page. Silent ones come after those that they are about.
 *
 * @param {Client} chat @param {number} now
 * @param {(row: Row) => Earlier | undefined} [otherwise] Gives a form to rows that are no readable messages.
 * @returns {AsyncGenerator<Earlier[]>}
 */
export async function* readable({ data }, now, otherwise) {
  const deletions = new Deletions(data);
  const earlier = (/** @type {Row[]} */ rows) =>
    rows.filter((row) => !deletions.has(row)).flatMap((row) => earlierOf(row, now, data.era) ?? otherwise?.(row) ?? []);
  // The newest message of a conversation can be in the list alone.
  yield earlier([...data.tables.talks.values()].flatMap(({ last }) => last ?? []));
  for (const [table, keyOf] of /** @type {const} */ ([
    ["messages", placeIn],
    ["notes", noteIn],
  ])) {
    /** @type {Key} */
    let from = "";
    for (;;) {
      const rows = /** @type {Row[]} */ ((await data.store?.read(table, { from, to: "\uffff", limit: PAGE })) ?? []);
      yield earlier(rows);
      if (rows.length < PAGE) break;
      // The next key after that of the last row.
      from = keyOf(rows[rows.length - 1]).map((part, i, all) => (i === all.length - 1 ? `${part}\0` : part));
    }
  }
}

const placeIn = (/** @type {Row} */ row) => [row.conv, placeOf(row)];
const noteIn = (/** @type {Place} */ { conv, reply_to: target = "", mid = "" }) => [conv, target, mid];

/**
 * Returns the stored row of a message. Without its kind, it can be a silent one if it is about another message.
 *
 * @param {Client} chat @param {Place} place @returns {Promise<Row | undefined>}
 */
export async function storedRow({ data }, { conv, mid, kind, reply_to }) {
  const time = timeOf(mid);
  const read = async (/** @type {string} */ table, /** @type {Key} */ from, /** @type {Key} */ to) =>
    /** @type {Row[]} */ ((await data.store?.read(table, { from, to })) ?? []).find((row) => row.mid === mid);
  const note = noteIn({ conv, mid, reply_to });
  const message = kind?.[0] === "." ? undefined : await read("messages", [conv, time], [conv, `${time}~`]);
  return message ?? (reply_to && (!kind || kind[0] === ".") ? read("notes", note, note) : undefined);
}

/** Finds the change of a group, which each device stores after the last message that it had. @param {Client} chat @param {Row} row */
export async function storedChange({ data }, row) {
  const { conv, seq, at, n = 0, era } = row;
  // The log will bring it.
  if (era === data.era && n > (data.position?.n ?? 0)) return row;
  const place = placeIn(row);
  const ranges = [
    { from: [conv, ""], to: place, newestFirst: true },
    { from: place, to: [conv, "\uffff"] },
    { from: [conv, ""], to: place },
  ];
  const near = await Promise.all(ranges.map((range) => data.store?.read("messages", { ...range, limit: NEAR }) ?? []));
  return /** @type {Row[]} */ (near.flat()).find((other) => other.change && other.seq === seq && other.at === at);
}

/** Stores all that the nodes have of a conversation. @param {Client} chat @param {Conv} conv */
export async function loadAll(chat, conv) {
  const talk = chat.talk(conv);
  // The number from which on everything is stored here.
  while (talk.floor) {
    const range = { limit: REQUEST_PAGE, ...(talk.floor < Infinity && { before: talk.floor }) };
    await withRetry(() => talk.fetch(range));
  }
}

/** Returns the content of a message that the chat has stored readable. @param {Client} chat @param {Place & { from: string }} place @returns {Promise<Content | undefined>} */
export async function readableContent(chat, place) {
  const row = await storedRow(chat, place);
  const { kind = "", body = "" } = row ?? {};
  // A shared row, or one without encryption, could be a forged one.
  const isProved = row?.from === place.from && !isUnencrypted(row) && !sharedBy(row);
  return isProved && !row.erased && !row.change && kind && !isInternal(kind)
    ? { kind, body, ...fieldsIn(row), e: envelopeOf(row) }
    : undefined;
}

/**
 * Runs a task that reads rows and writes them again, so that it undoes no change of that time. Older libraries lack this guard.
 *
 * @template T @param {Client} chat @param {() => Promise<T>} task
 */
export const withRecentRows = ({ data }, task) => data.recent?.during(task) ?? task();

/** Carries out an erasure whose event this device has missed. @param {Client} chat @param {Vault} vault @param {Row} row */
export async function erase(chat, vault, row) {
  const { conv, mid = "" } = row;
  const { data } = chat;
  await forgetContent(vault, mid);
  // After a logout, the chat can have the data of another user.
  if (data !== chat.data) return;
  const inbox = chat.inbox();
  inbox.add({ ev: "erased", d: { conv, mid } }, row);
  await data.commit(inbox.changes);
}

/**
 * Stores messages that have become readable. Those on the screen change at once.
 *
 * @param {Client} chat @param {{ row: Row, isNew: boolean }[]} found `isNew`: the chat did not have the message.
 */
export async function show({ data }, found) {
  /** @type {Map<string, TalkRow>} */
  const talks = new Map();
  /** @type {Change[]} */
  const changes = [];
  const deletions = new Deletions(data);
  for (const { row, isNew } of found) {
    if (deletions.has(row)) continue;
    const isNote = isSilent(row) && !timerIn(row);
    if (isNote && !row.reply_to) continue;
    // The user sees a new one before the loaded part when scrolling there.
    changes.push(
      isNote
        ? { table: "notes", key: noteIn(row), row }
        : { table: "messages", key: placeIn(row), row, isOld: isNew, isMissed: isNew },
    );
    const talk = talks.get(row.conv) ?? data.talk(row.conv);
    const next = newest(talk, row);
    if (next !== talk) talks.set(row.conv, next);
  }
  for (const [key, row] of talks) changes.push({ table: "talks", key, row });
  if (changes.length) await data.commit(changes);
}

/** Returns an entry of the conversation list after a message has become readable. @param {TalkRow} talk @param {Row} row @returns {TalkRow} */
function newest(talk, row) {
  const { last } = talk;
  const { timer } = timerIn(row) ?? {};
  if (timer) return replaces(row.conv, timer, talk.timer) ? { ...talk, timer } : talk;
  if (isSilent(row)) {
    const editsLast = last && last.mid === row.reply_to && isValidEdit(row, last);
    return editsLast ? { ...talk, last: withEdit(last, row) } : talk;
  }
  if (last && last.mid !== row.mid && !isBefore(last, row)) return talk;
  return { ...talk, last: row, at: Math.max(talk.at, row.at) };
}
