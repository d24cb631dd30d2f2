// Chat rows: readable messages in the local data of the chat, for other devices of the user and from them.

import { fetchPage, isSilent, isUnencrypted, messagesOf, readErasure, sharedBy } from "../client/encryption-port.js";
import { forgetContent } from "./content-copies.js";
import { audienceIn, fieldsIn, writtenFields } from "./content-form.js";
import { withRetry } from "./device-directory.js";
import { isInternal } from "./earlier-messages/rules.js";
import { endOf, envelopeOf } from "./envelope.js";

/** @import { Conv } from "../client/rookery.js" */
/** @import { ChatPort, Row } from "../client/encryption-port.js" */
/** @import { Content } from "./content-copies.js" */
/** @import { Earlier } from "./earlier-messages/rules.js" */
/** @import { Vault } from "./vault.js" */
/** Place of a message in the data of the chat. @typedef {Pick<Row, "conv" | "mid" | "kind" | "reply_to">} Place */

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
  const { mid, kind, body, conv, from, at, seq, n, era = 0, reply_to, client, ttl_s, erased, change } = row;
  const isOver = at + (ttl_s ?? Infinity) * 1_000 <= now;
  // Settings of conversations are not encrypted, so each device has them.
  if (
    !mid ||
    !kind ||
    body === undefined ||
    n === undefined ||
    erased ||
    change ||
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
 * Returns all readable messages of this device for the user's other ones, page by page. Relations come after all messages.
 *
 * @param {ChatPort} chat @param {number} now
 * @param {(row: Row) => Earlier | undefined} [otherwise] Gives a form to rows that are no readable messages.
 * @param {(row: Row) => boolean} [isWanted]
 * @returns {AsyncGenerator<Earlier[]>}
 */
export async function* readable(chat, now, otherwise, isWanted = () => true) {
  const { era } = chat.data;
  const formOf = (/** @type {Row} */ row) => {
    const message = earlierOf(row, now, era);
    return message ? { ...message, ...audienceIn(row) } : (otherwise?.(row) ?? []);
  };
  /** Messages that have disappeared, and are not erased yet. Their edits have no end of their own. */
  const ended = new Set();
  for await (const rows of messagesOf(chat).all()) {
    for (const row of rows) if (!row.erased && endOf(row) <= now) ended.add(row.mid);
    yield rows.filter((row) => isWanted(row) && !(isSilent(row) && ended.has(row.reply_to))).flatMap(formOf);
  }
}

/** Stores all that the nodes have of a conversation. @param {ChatPort} chat @param {Conv} conv */
export async function loadAll(chat, conv) {
  for (let before; (before = messagesOf(chat).completeFrom(conv));) {
    const range = { limit: REQUEST_PAGE, ...(before < Infinity && { before }) };
    const { more } = await withRetry(() => fetchPage(chat, conv, range));
    if (!more) return;
  }
}

/** Returns the content of a message that the chat has stored readable. @param {ChatPort} chat @param {Place & { from: string }} place @returns {Promise<Content | undefined>} */
export async function readableContent(chat, place) {
  const row = await messagesOf(chat).findAny(place);
  const { kind = "", body = "" } = row ?? {};
  // A shared row, or one without encryption, could be a forged one.
  const isProved = row?.from === place.from && !isUnencrypted(row) && !sharedBy(row);
  return isProved && !row.erased && !row.change && kind && !isInternal(kind)
    ? { kind, body, ...fieldsIn(row), ...audienceIn(row), e: envelopeOf(row) }
    : undefined;
}

/** Carries out erasures whose events this device has missed. @param {ChatPort} chat @param {Vault} vault @param {Pick<Row, "conv" | "mid" | "ttl_s">[]} rows */
export async function erase(chat, vault, ...rows) {
  // After a logout, the chat can have the messages of another user.
  const messages = messagesOf(chat);
  await forgetContent(vault, ...rows.map(({ mid = "" }) => mid));
  await messages.ingest(rows.map(({ conv, mid = "", ttl_s }) => ({ type: "erasure", conv, mid, ttl_s })));
}

/**
 * Takes the erasures of another device or of the backup, also those of messages that this device lacks.
 *
 * @param {ChatPort} chat @param {Vault} vault @param {readonly unknown[]} values
 */
export async function takeErasures(chat, vault, values) {
  const erasures = values.flatMap((value) => readErasure(value) ?? []);
  const stored = await messagesOf(chat).findAll(/** @type {Row[]} */ (erasures));
  const open = erasures.filter((_, i) => !stored[i]?.erased);
  if (open.length) await erase(chat, vault, ...open);
}

/** Stores messages that another device, an admin or a backup has given. @param {ChatPort} chat @param {readonly Row[]} rows */
export async function storeCopies(chat, rows) {
  // Without rows, this still waits for running writes, in which the caller may have found its messages.
  await messagesOf(chat).ingest(rows.map((row) => ({ type: "copy", row })));
}
