// Lines of a backup: their form for the stored rows of a chat, and the reverse. Pure rules: no storage and no network.

import { TIMER, attachmentOf, isSilent, readDeletion, sharedBy, storedLength } from "../../client/encryption-port.js";
import { audienceIn, writtenFields } from "../content-form.js";
import { isInternal, readEarlier } from "../earlier-messages/rules.js";
import { isReaderLine } from "../reader-watch/rules.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Deletion, Row } from "../../client/encryption-port.js" */
/** JSON object. `docs/clients/backup-format.md` has the kinds. @typedef {Record<string, any>} Line */
/** Present log of a device. @typedef {{ epoch?: string, era: number }} Log */
/**
 * Summary of a line, without the text of a message.
 *
 * @typedef {object} Entry
 * @property {string} key Equal for lines about the same thing.
 * @property {number} at
 * @property {Conv} [conv] Set for a row of a conversation.
 * @property {number} [n]
 * @property {number} [era]
 * @property {string} [about] Target of a silent message, or id of an erased one.
 * @property {{ id: string, bytes: number }} [file]
 * @property {string} [from] User who has sent or shared the file. Missing in the summaries of 0.5.0.
 * @property {boolean} [isRecord] Whether a later line with the same key replaces this one.
 * @property {string} [hash] Of the value of a record. Missing if this device does not trust the record.
 */

/** Number of lines that are stored at once. */
const BATCH = 100;
const RECORD_KINDS = ["contact", "talk", "setting", "audience", "coverage"];

export const isRecord = (/** @type {Line} */ line) => RECORD_KINDS.some((name) => typeof line[name] === "string");

export const erasureKey = (/** @type {string} */ mid) => `erased ${mid}`;

/** Returns the line for a row. Undefined if the backup leaves the row out. @param {Row} row @param {Log} log @returns {Line | undefined} */
export function lineOf(row, log) {
  const { mid, kind, body, conv, from, at, seq, n, era = 0, reply_to, client, change } = row;
  if (!mid || n === undefined || row.ttl_s || isReaderLine(row)) return;
  const place = { conv, from, at, seq, n, epoch: log.epoch, restores: log.era - era || undefined };
  if (row.erased) return isSilent(row) ? undefined : { erased: mid, ...place };
  if (change) return { change, id: mid, ...place };
  if (kind && body !== undefined && !isInternal(kind))
    return { mid, kind, body, ...writtenFields(row), ...audienceIn(row), ...place, reply_to, client };
}

/** Returns the row for a line. Undefined for other and damaged lines. @param {Line} line @param {Log} log @returns {Row | undefined} */
export function rowOf(line, log) {
  const { erased, change, id, epoch = log.epoch } = line;
  const message = readEarlier(erased || change ? { ...line, mid: erased ?? id, kind: "group", body: "" } : line);
  if (!message?.conv || message.ttl_s) return;
  const { restores = 0, kind, body, ...header } = message;
  if (isSilent(message) && !message.reply_to && kind !== TIMER) return;
  const era = (epoch === log.epoch ? log.era : eraOf(`${epoch}`)) - restores;
  const content = erased ? { erased: true } : change ? { kind, change } : { kind, body };
  return /** @type {Row} */ ({ ...header, era, ...content });
}

/** Returns a negative era for an earlier log, so that its numbers are compared only with each other. @param {string} epoch */
const eraOf = (epoch) => -1 - [...epoch].reduce((sum, character) => (sum * 31 + character.charCodeAt(0)) % 8_191, 0);

/** @param {Line} line @returns {Deletion | undefined} */
export const deletionOf = ({ deleted }) => readDeletion(deleted, { n: Infinity, at: Infinity });

/** Returns the key of a line. Undefined if its kind is unknown. @param {Line} line @returns {string | undefined} */
export function keyOf(line) {
  if (typeof line.mid === "string") return line.mid;
  if (line.erased) return erasureKey(line.erased);
  // Each device has its own id for the change of a group.
  if (line.change) return `change ${line.conv} ${line.seq} ${line.at}`;
  if (line.deleted) {
    const { conv, mid, epoch, n, remove } = line.deleted;
    return `deleted ${mid ?? [conv, epoch, n, remove].join(" ")}`;
  }
  const kind = RECORD_KINDS.find((name) => typeof line[name] === "string");
  return kind && `${kind} ${line[kind]}`;
}

/** @param {Line} line @param {Log} log @returns {Entry | undefined} */
export function entryOf(line, log) {
  const key = keyOf(line);
  if (!key) return;
  const row = rowOf(line, log);
  if (!row) return { key, at: Number(line.at) || 0, isRecord: isRecord(line) };
  const { at, conv, n, era } = row;
  const about = line.erased ?? (isSilent(row) && row.kind !== TIMER && row.reply_to);
  const { id = "", size = 0 } = attachmentOf(row) ?? {};
  // Another user has written the id, and a wrong one would spoil a whole list.
  const file = /^[a-z2-7]{32}$/.test(id) && { id, bytes: storedLength(size) };
  return { key, at, conv, n, era, ...(about && { about }), ...(file && { file, from: sharedBy(row) ?? row.from }) };
}

/** Returns the lines of a segment in small batches, so that few are in memory. Erasures and deletions come first. @param {string} text */
export function* batchesOf(text) {
  const isRemoval = (/** @type {string} */ line) => /"(erased|deleted)"/.test(line);
  const all = text.split("\n");
  const lines = [...all.filter(isRemoval), ...all.filter((line) => !isRemoval(line))];
  for (let at = 0; at < lines.length; at += BATCH) yield parse(lines.slice(at, at + BATCH));
}

/** Returns all lines of a file. @param {string} text */
export const parseLines = (text) => parse(text.split("\n"));

/** Leaves out lines that are no JSON. @param {string[]} lines @returns {Line[]} */
const parse = (lines) =>
  lines.flatMap((line) => {
    try {
      return [Object(JSON.parse(line))];
    } catch {
      // The other lines are still good.
      return [];
    }
  });
