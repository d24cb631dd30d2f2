// Content copies: readable copies of encrypted messages. Each message can be decrypted once, but arrive several times.

import { isEdit, isMid, messagesOf } from "../client/encryption-port.js";
import { audienceIn, fieldsIn } from "./content-form.js";
import { hashOf } from "./encoding.js";
import { endOf } from "./envelope.js";
import { KEEP_FOR } from "./streams.js";

/** @import { Conv, Events, Key } from "../client/rookery.js" */
/** @import { ChatPort } from "../client/encryption-port.js" */
/** @import { Fields, Recorded } from "./content-form.js" */
/** @import { Change, Vault } from "./vault.js" */
/** @typedef {{ kind: string, body: string } & Fields & Recorded} Content */
/**
 * Stored content. An own message has no `mid` until it arrives from a node. `until`: time at which the message disappears.
 * `stream` is never that of a writer, but the common one of its group. Own messages to a group have its members at that time, as `users`, and `awaitsPlace` until their event `sent`.
 * `group`: id of the MLS group of an own message.
 *
 * @typedef {Content & { stream: string, from?: string, mid?: string, until?: number, users?: string[], awaitsPlace?: boolean, group?: string }} ContentRow
 */
/**
 * Entry of the table `edit-copies`, which finds the copy of an edit by its `target`. The chat may never store a decrypted edit: the
 * page can close before, and a restore can take the edit from the nodes. `key`: that of the copy. `until`: end of the copy.
 *
 * @typedef {{ conv: Conv, target: string, mid: string, key: string, until: number }} EditRow
 */

/** Content of a message that only invites devices to a group. */
export const INVITATION = { kind: ".welcome", body: "" };
/** Kind of an answer with earlier messages. Only these messages have copies of their texts, so that erasing one deletes all. */
export const EARLIER = ".earlier";
/** Kind of a part of the history for a new member of a group. It has no copy either. */
export const SHARED = ".shared";

/** First part of the keys in the table `mids` that name the copies of messages in the outbox. */
const OUTBOX = "outbox";

/**
 * Returns the rows to write for a content.
 *
 * @param {string} body Encrypted body. @param {ContentRow} row @param {number} now @param {number} [expires]
 * @param {{ conv: string, reply_to?: string }} [received] Message as a node has delivered it.
 * @returns {Promise<Change[]>}
 */
export async function contentRows(body, row, now, expires = Infinity, received = undefined) {
  const key = await hashOf(body);
  const until = expires < Infinity ? expires : undefined;
  const stored = {
    ...row,
    ...([EARLIER, SHARED].includes(row.kind) && { body: "" }),
    ...(row.users && { awaitsPlace: true }),
    until,
  };
  const end = Math.min(expires, now + KEEP_FOR);
  /** @type {Change[]} */
  const rows = [{ table: "contents", key, row: stored }, endRow(key, end), ...midRows(key, row.mid)];
  const { mid, e } = row;
  const target = e ? e.r : received?.reply_to;
  if (received && mid && target && isMid(target) && isEdit(row))
    rows.push({ table: "edit-copies", key: [target, mid], row: { conv: received.conv, target, mid, key, until: end } });
  return rows;
}

/** Row that deletes a content at the end of its time. @param {Key} key @param {number} until @returns {Change} */
export function endRow(key, until) {
  const end = `${new Date(until).toISOString()} ${key}`;
  return { table: "ends", key: end, row: { end, key } };
}

/** Row that finds a content by the id of its message. @param {string} key @param {string} [mid] @returns {Change[]} */
const midRows = (key, mid) => (mid ? [{ table: "mids", key: mid, row: { key } }] : []);

/** Returns the changes that delete the copy of an edit. @param {EditRow} edit @returns {Change[]} */
const editRemoval = ({ target, mid, key }) => [
  { table: "contents", key },
  { table: "mids", key: mid },
  { table: "edit-copies", key: [target, mid] },
];

/** Returns the changes that delete the contents of messages, and of their edits. @param {Vault} vault @param {string[]} mids */
async function removalsOf(vault, mids) {
  const rowsOf = async (/** @type {string} */ mid) => {
    /** @type {[{ key: string } | undefined, { by: string }[], EditRow[]]} */
    const [found, answers, edits] = await Promise.all([
      vault.get("mids", mid),
      vault.all("contents", mid),
      vault.all("edit-copies", mid),
    ]);
    const keys = [...(found ? [found.key] : []), ...answers.map(({ by }) => [mid, by])];
    return [
      ...keys.map((key) => ({ table: "contents", key })),
      { table: "mids", key: mid },
      { table: "wanted", key: mid },
      ...edits.flatMap(editRemoval),
    ];
  };
  return (await Promise.all(mids.map(rowsOf))).flat();
}

/** Deletes the contents of erased or deleted messages, and of their edits. @param {Vault} vault @param {string[]} mids */
export const forgetContent = (vault, ...mids) => vault.locked(async () => vault.write(await removalsOf(vault, mids)));

/** The same in a full store, where a task that waits for space can hold the lock. @param {Vault} vault @param {string[]} mids */
export const forgetContentAtOnce = async (vault, mids) => vault.removeAtOnce(await removalsOf(vault, mids));

/** Deletes the copies of edits that were decrypted after the deletion of their messages. @param {Vault} vault @param {ChatPort} chat */
export async function forgetEditsOfDeleted(vault, chat) {
  const changesOf = async (/** @type {EditRow} */ edit) => {
    const { conv, target } = edit;
    const messages = messagesOf(chat);
    return messages.deletions.mayHave(target, conv) && !(await messages.find(conv, target)) ? editRemoval(edit) : [];
  };
  const changes = (await Promise.all((await vault.all("edit-copies")).map(changesOf))).flat();
  if (changes.length) await vault.locked(() => vault.write(changes));
}

/** Deletes the content of a message that is not sent. @param {Vault} vault @param {string} body Encrypted body. */
export async function forgetUnsent(vault, body) {
  await vault.write([{ table: "contents", key: await hashOf(body) }]);
}

/** Row for `forgetUnconfirmed`. @param {string} cid @param {string} body Encrypted body. @returns {Promise<Change>} */
export async function outboxRow(cid, body) {
  const key = await hashOf(body);
  return { table: "mids", key: [OUTBOX, key], row: { cid, key } };
}

/**
 * Deletes the copies that got no id before their messages left the outbox, so that no erasure could find them. A crash
 * between the writes of the two stores leaves such a copy.
 *
 * @param {Vault} vault @param {ReadonlyMap<string, unknown>} outbox
 */
export function forgetUnconfirmed(vault, outbox) {
  const changesOf = async (/** @type {{ key: string }} */ { key }) => [
    { table: "mids", key: [OUTBOX, key] },
    ...((await vault.get("contents", key))?.mid ? [] : [{ table: "contents", key }]),
  ];
  return vault.locked(async () => {
    const ended = (await vault.all("mids", OUTBOX)).filter(({ cid }) => !outbox.has(cid));
    if (ended.length) await vault.write((await Promise.all(ended.map(changesOf))).flat());
  });
}

/**
 * Returns the stored content of a message. Undefined if the message was not opened before.
 *
 * @param {Pick<Vault, "get" | "write">} vault @param {string} stream @param {Events["message"]} message
 * @returns {Promise<Content | undefined>}
 */
export async function storedContent(vault, stream, message) {
  const { body = "", mid, from } = message;
  const key = await hashOf(body);
  /** @type {ContentRow | undefined} */
  const row = await vault.get("contents", key);
  if (!row) return;
  if (row.stream !== stream || (row.mid ?? mid) !== mid || (row.from ?? from) !== from)
    throw new Error("a node repeats an old message as a new one");
  if (!row.mid) {
    const expires = endOf(message, row.e);
    const until = expires < Infinity ? expires : undefined;
    await vault.write([
      { table: "contents", key, row: { ...row, mid, until } },
      ...midRows(key, mid),
      ...(until ? [endRow(key, until)] : []),
    ]);
  }
  return { kind: row.kind, body: row.body, ...fieldsIn(row), ...audienceIn(row) };
}

/** Returns the id of the newest message with a stored content. Ids begin with their time. @param {Vault} vault */
export async function newestMid(vault) {
  const rows = /** @type {ContentRow[]} */ (await vault.all("contents"));
  return rows.reduce((newest, { mid = "" }) => (mid > newest ? mid : newest), "");
}

/** Returns the copy of a message that this device has encrypted or decrypted. @param {Vault} vault @param {string} mid @returns {Promise<ContentRow | undefined>} */
export async function findCopy(vault, mid) {
  const { key } = (await vault.get("mids", mid)) ?? {};
  return key && vault.get("contents", key);
}
