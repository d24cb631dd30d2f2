// Rules for the history of a group: which messages an admin passes on, and which ones a new member accepts. No storage and no network.

import {
  CLOSE_POLL,
  LATE_FILE,
  VOTE,
  changesText,
  editedFields,
  isEdit,
  isMid,
  isSilent,
  isValidEdit,
  tallyOf,
  timeOf,
  timeText,
  withoutContentFields,
} from "../../client/encryption-port.js";
import { earlierOf, rowOf } from "../chat-rows.js";
import { readEarlier } from "../earlier-messages/rules.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Row } from "../../client/encryption-port.js" */
/** Setting of a group, with the admin who has chosen it and the time. @typedef {{ on: boolean, by: string, at: number }} Setting */
/** Start of a membership in the order of the group. @typedef {{ seq: number, at: number }} Start */

/** Kind of the message that changes the setting, or repeats it. */
export const SETTING = ".history";

/** Length from which a part of a history is sent. All lengths are in characters. */
export const PART_LENGTH = 2 ** 20;
/** Longest history. Older messages are left out. */
export const HISTORY_MAX = 64 * PART_LENGTH;
/** Longest message with its notes. */
const LINE_MAX = 200_000;
/** Kinds of the silent messages that go with their target. */
const NOTES = [".edit", LATE_FILE, ".reaction", VOTE, CLOSE_POLL, ".pin"];
/** Time by which the clock of an admin can be ahead, in milliseconds. */
const AHEAD_MAX = 60_000;

/** Returns the fields of a JSON text. @param {string} text @returns {Record<string, any>} */
export function fieldsOf(text) {
  try {
    return Object(JSON.parse(text));
  } catch {
    // Other programs can write any text. The callers check each field.
    return {};
  }
}

/**
 * Returns a setting. Undefined if it is damaged.
 *
 * @param {unknown} value @param {number} sentAt Time of its message. A later setting would win against all changes until then.
 * @returns {Setting | undefined}
 */
export function readSetting(value, sentAt) {
  const { on, by, at } = Object(value);
  if (typeof on !== "boolean" || typeof by !== "string" || !/^[\w.-]+$/.test(by) || !Number.isSafeInteger(at)) return;
  return { on, by, at: Math.min(at, sentAt + AHEAD_MAX) };
}

/** Whether a setting replaces another one. At the same time, "off" wins. @param {Setting} setting @param {Setting} [old] */
export const replaces = (setting, old) => !old || (setting.at - old.at || +old.on - +setting.on) > 0;

/**
 * Returns the line for a message as the members see it, without replaced texts and reactions. Empty if it is not passed on.
 *
 * @param {Row} row @param {readonly Row[]} notes Silent messages about it, oldest first. @param {number} era Era of the present log.
 */
export function lineOf(row, notes, era) {
  const formOf = (/** @type {Row} */ each) => {
    const message = each.ttl_s ? undefined : earlierOf(each, 0, era);
    return message && { ...message, conv: undefined, n: undefined };
  };
  const message = !isSilent(row) && formOf(row);
  if (!message) return "";
  const { closing, votes } = tallyOf(row, notes);
  const counted = new Set([closing, ...votes]);
  const isValid = (/** @type {Row} */ note) =>
    note.kind === VOTE || note.kind === CLOSE_POLL ? counted.has(note) : !isEdit(note) || isValidEdit(note, row);
  const valid = notes.filter((note) => NOTES.includes(note.kind ?? "") && isValid(note));
  const newest = [...new Map(valid.map((note) => [`${note.kind} ${note.from}`, note])).values()];
  const all = newest.flatMap((note) => formOf(note) ?? []);
  const edit = all.find(({ kind }) => kind === ".edit");
  const shown = edit ? { ...withoutContentFields(message), ...editedFields(message, edit), body: edit.body } : message;
  // The edit may have removed the link.
  if (shown.body !== message.body) delete shown.preview;
  // The receiver marks each message that has an edit.
  const kept = valid.some((note) => changesText(note, row)) ? all : all.filter((note) => note !== edit);
  const lineWith = (/** @type {typeof kept} */ some) =>
    JSON.stringify({ ...shown, ...(some.length && { notes: some }) });
  const line = lineWith(kept);
  return `${line.length > LINE_MAX ? lineWith(kept.filter(({ kind }) => kind === CLOSE_POLL)) : line}\n`;
}

/**
 * Returns the rows for a line: the message, then its notes. Empty unless the message is from before the membership.
 *
 * @param {unknown} value @param {{ conv: Conv, admin: string, start: Start, era: number }} context @returns {Row[]}
 */
export function rowsOf(value, { conv, admin, start, era }) {
  const read = (/** @type {unknown} */ given) => {
    const message = readEarlier({ ...Object(given), conv, n: 0, audience: undefined });
    if (!message?.conv || !message.kind || message.ttl_s) return;
    const row = rowOf({ ...message, client: { ...message.client, shared_by: admin } }, era);
    const isValid = isMid(message.mid) && /^[\w.-]+$/.test(row.from) && row.at > 0 && row.seq > 0;
    const isOld = row.at <= start.at && timeOf(row.mid) <= timeText(start.at);
    // Numbers from before a restore cannot be compared.
    return isValid && isOld && (message.restores || row.seq < start.seq) ? row : undefined;
  };
  const row = read(value);
  if (!row || isSilent(row)) return [];
  const notes = [Object(value).notes].flat().flatMap((note) => read(note) ?? []);
  return [row, ...notes.filter(({ kind = "", reply_to: target }) => NOTES.includes(kind) && target === row.mid)];
}
