// Streams: one direction of a conversation, with the MLS groups for its messages. Pure rules: no storage and no network.

import { contentFieldsIn } from "../client/encryption-port.js";
import { readFields } from "./content-form.js";
import { random, textOf, toHex, utf8 } from "./encoding.js";
import { SealError } from "./error.js";

/** @import { Conv } from "../client/rookery.js" */
/** @import { Content } from "./content-copies.js" */
/** @import { Group, Member, Sender } from "./mls.js" */
/** @import { Change } from "./vault.js" */
/**
 * Stored MLS group. `since`: time of its creation, or 0 if the next message must begin a new group. `replaced`: time from which it has a newer generation.
 * `seen`: time of this device when it stored the group. `welcome`: invitation that no node has confirmed.
 * `era`: that of the chat when the invitation of another device arrived.
 *
 * @typedef {{ stream: string, group: Group, since: number, seen?: number, replaced?: number, era?: number, welcome?: { cid: string, body: string } }} GroupRow
 */
/** Device that had no key package: the first and the last time. @typedef {{ id: string, since: number, at: number }} Absence */

const DAY = 86_400_000;
/** Time after which the keys of a group are renewed, by a new group. */
const RENEW_AFTER = 7 * DAY;
/** Time for which the groups before the newest generation are kept. */
export const KEEP_FOR = 30 * DAY;
/**
 * Time after which a device without a key package is tried again. At first short, because a new device uploads its packages
 * after its approval.
 */
const RETRY_MIN = 5_000;
const RETRY_MAX = 3_600_000;
/** Last key generation. Any member can jump to it, so the numbers then begin again. */
const GENERATION_MAX = 999_999_999;
/** Encrypted content has a multiple of this length, in bytes. */
const BLOCK = 128;
/** Content of a message, in bytes. */
export const CONTENT_MAX = 20 * 1_024;
/** Kinds that travel in the body of a kind that all clients hide. The chat in the terminal prints unknown ones as text. */
const WRAPPED = [".history", ".shared", ".backup", ".nicknames", ".edited"];
const WRAPPER = ".welcome";

/** Whether a message from a node is encrypted. @param {{ kind?: string }} message */
export const isEncrypted = ({ kind }) => kind === "mls" || kind === ".mls";

/** Returns the stream of a message. @param {string} me @param {Conv} conv @param {string} from */
export const streamOf = (me, conv, from) => (conv[0] === "g" ? conv : `${from}>${from === me ? conv.slice(2) : me}`);

/**
 * Whether a user can be the sender of a message in a conversation. In `u:X`, only X and the own user can. The keys prove only
 * the sender, and a node chooses the conversation.
 *
 * @param {string} me @param {{ conv: string, from: string }} message
 */
export const canBeSender = (me, { conv, from }) => conv.startsWith("g:") || from === me || conv === `u:${from}`;

/** Returns the stream in which a bot that only writes sends to a group. @param {string} conv @param {string} bot */
export const writerStreamOf = (conv, bot) => `${conv}>${bot}`;

/** Reverses `writerStreamOf`. Returns other streams as they are. @param {string} stream */
export const commonStreamOf = (stream) => stream.replace(/^(g:[^>]+)>.*/, "$1");

/** Returns the streams whose MLS groups can carry a sender's messages. @param {string} stream From `streamOf`. @param {string} from */
export const streamsFor = (stream, from) =>
  stream.startsWith("g:") ? [stream, writerStreamOf(stream, from)] : [stream];

/** Returns the stream and the generation in the id of an MLS group. @param {string} id */
export function partsOf(id) {
  const [, stream, generation] = /^(.+)\/([1-9]\d{0,8})\/[0-9a-f]{16}$/.exec(id) ?? [];
  if (!stream) throw new Error("an encrypted message has an unknown group");
  return { stream, generation: Number(generation) };
}

/** Returns the generation that a successor must exceed: 0 at first, and after the last one. @param {GroupRow} [row] */
const generationToExceed = (row) => (row ? partsOf(row.group.id).generation % GENERATION_MAX : 0);

/**
 * Returns the id of the next generation.
 *
 * @param {string} stream @param {readonly GroupRow[]} rows @param {number} [unopened] Highest generation that this device lacks.
 */
export const nextId = (stream, rows, unopened = 0) =>
  `${stream}/${Math.max(generationToExceed(newestOf(rows)), unopened) + 1}/${toHex(random(8))}`;

/** Returns the newest group. Of several with one generation, all devices choose the same. @param {readonly GroupRow[]} rows */
export const newestOf = (rows) =>
  rows
    .filter(({ replaced }) => !replaced)
    .sort(
      ({ group: a }, { group: b }) => partsOf(b.id).generation - partsOf(a.id).generation || (a.id < b.id ? -1 : 1),
    )[0];

/**
 * Adds a group to those of its stream. Returns the rows to write.
 *
 * @param {readonly GroupRow[]} rows @param {GroupRow} added @param {number} now @returns {GroupRow[]}
 */
export function withGroup(rows, added, now) {
  const { generation } = partsOf(added.group.id);
  if (generation < generationToExceed(newestOf(rows))) return [{ ...added, replaced: now }];
  const older = rows.filter((row) => !row.replaced && generationToExceed(row) < generation);
  return [added, ...older.map((row) => ({ ...row, replaced: now }))];
}

/**
 * Returns the devices that the newest group of a stream lacks. Undefined if it is too old, or has other members.
 *
 * @param {GroupRow} row
 * @param {readonly Member[]} members Members of this group.
 * @param {ReadonlyMap<string, string>} devices Expected devices: `USER/DEVICE` and their signature keys.
 * @param {{ now: number, own: number }} times Time of the cluster, and that of this device.
 */
export function lackingIn({ since, seen }, members, devices, { now, own }) {
  // A time in the future comes from a wrong clock.
  if (!since || since < now - RENEW_AFTER || since > now + DAY) return;
  // A node can stop the time of the cluster.
  if (Math.abs(own - (seen ?? own)) > RENEW_AFTER) return;
  if (members.some(({ id, key }) => devices.get(id) !== key)) return;
  const ids = new Set(members.map(({ id }) => id));
  return new Map([...devices].filter(([id]) => !ids.has(id)));
}

/** Whether a device without a key package needs no further attempt yet. @param {Absence} absence @param {number} now */
export const canWait = ({ since, at }, now) =>
  Math.abs(now - at) < Math.min(RETRY_MAX, Math.max(RETRY_MIN, at - since));

/** A long text goes without its link preview. The envelope does not count. @param {Content} content @returns {Uint8Array} */
export function pack({ kind, body, e, ...others }) {
  const fields = contentFieldsIn(others);
  const content = WRAPPED.includes(kind) ? { kind: WRAPPER, body: `${kind} ${body}` } : { kind, body, ...fields };
  const isLong = utf8(JSON.stringify(content)).length > CONTENT_MAX;
  if (isLong && fields.preview) return pack({ kind, body, e, ...fields, preview: undefined });
  if (isLong) throw new SealError("seal_text_too_long", "the text is too long. Send it as a file");
  const plain = utf8(JSON.stringify({ ...content, e }));
  const padded = new Uint8Array(Math.ceil(plain.length / BLOCK) * BLOCK).fill(0x20);
  padded.set(plain);
  return padded;
}

/** @param {Uint8Array} bytes @returns {Content} */
export function unpack(bytes) {
  const { kind, body, ...others } = Object(JSON.parse(textOf(bytes)));
  if (typeof kind !== "string" || typeof body !== "string")
    throw new Error("an encrypted message has an unknown content");
  return unwrapped({ kind, body }) ?? { kind, body, ...readFields(others) };
}

/** Returns the content in the body of another one. Undefined if it has none. @param {Content} content @returns {Content | undefined} */
export function unwrapped({ kind, body }) {
  const inner = kind === WRAPPER && WRAPPED.find((each) => body.startsWith(`${each} `));
  return inner ? { kind: inner, body: body.slice(inner.length + 1) } : undefined;
}

/** @param {readonly GroupRow[]} rows @returns {Change[]} */
export const groupRows = (rows) => rows.map((row) => ({ table: "groups", key: [row.stream, row.group.id], row }));

/** Returns the rows after which the next message begins a new group. @param {readonly GroupRow[]} rows */
export const expiredGroupRows = (rows) => groupRows(rows.map((row) => ({ ...row, since: 0 })));

/** @param {Member} member */
export const userOf = ({ id }) => id.split("/")[0];

/** Key of the row that has the message keys of a member. @param {string} group @param {number} leaf */
export const senderKey = (group, leaf) => [group, `${leaf}`];

/** @param {string} group @param {readonly Sender[]} senders @returns {Change[]} */
export const senderRows = (group, senders) =>
  senders.map((row) => ({ table: "senders", key: senderKey(group, row.leaf), row }));

/**
 * Returns the rows for the members of a new group. Their list never changes.
 *
 * @param {string} group @param {readonly Sender[]} senders @returns {Change[]}
 */
export const memberRows = (group, senders) => [
  { table: "members", key: group, row: senders.map(({ id, key, leaf }) => ({ id, key, leaf })) },
  ...senderRows(group, senders),
];
