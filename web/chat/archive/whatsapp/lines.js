// Lines of a WhatsApp export: finds the time stamps that begin its entries.

import { stampOf, withAsciiDigits } from "../time-stamp.js";

/** @import { Tally } from "../tally.js" */
/** @import { Stamp } from "../time-stamp.js" */

/**
 * Message or note.
 *
 * @typedef {object} Entry
 * @property {string} head Time stamp with its brackets or dash. Part of the message's id, so its form must not change.
 * @property {Stamp} stamp
 * @property {string} text Author and text, with all lines.
 * @property {boolean} [isUnusual] Whether the stamp has another shape than most.
 */

/** Invisible marks for the direction of a text. */
export const MARKS = /[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069\ufeff]/g;

/** `[24.12.20, 14:05:33] Ann: …` */
const IPHONE = /^\s*\[([^\]]{8,80})\](?: -(?= )|:)? ?/;
/** `24/12/20, 14:05 - Ann: …` */
const ANDROID = /^\s*(.{8,80}?)\s[-–—]\s/;
/** `24.12.20 14:05:33: Ann: …` */
const OLD_IPHONE = /^\s*(.{8,80}?)[:;]\s/;
/** `24.12.20 - 14:05 - Ann: …` */
const TWO_DASHES = /^\s*([\d./-]{6,10} - .{4,30}?) - /;
/** `24.12.20 14:05 Ann: …`. Lines of the other frames often fit this one, too. */
const BARE = /^\s*(\d.{5,30}?\d:\d\d(?::\d\d)?(?: ?[ap]\.? ?m\.?)?),?\s/i;
const FRAMES = [IPHONE, ANDROID, OLD_IPHONE, TWO_DASHES, BARE];

/** Lines at the start that decide the form of the export. */
const SAMPLE_LINES = 1_000;
/** Start of a line with the numbers of a date and a time, and then an author. */
const LIKE_A_MESSAGE = /^\P{Nd}{0,12}(?:\p{Nd}{1,4}\P{Nd}{1,12}){3}\p{Nd}.{1,100}?: /u;

/**
 * Divides an export into entries. Counts the lines whose place is uncertain.
 *
 * @param {string} text
 * @param {Tally} tally
 * @returns {{ entries: Entry[], isAndroid: boolean }}
 */
export function entriesOf(text, tally) {
  const lines = text.split("\n");
  const form = formOf(lines.slice(0, SAMPLE_LINES));
  /** @type {Entry[]} */
  const entries = [];
  if (!form) return { entries, isAndroid: false };
  for (const full of lines) {
    const line = full.trimEnd();
    const entry = entryOf(line, form.frame);
    const last = entries.at(-1);
    if (entry && isLike(entry, form.usual)) entries.push({ ...entry, isUnusual: isUnusual(entry.stamp, form.usual) });
    else if (last) {
      last.text += `\n${line}`;
      if (resemblesMessage(line)) tally.warn("joined", line);
    } else if (line) tally.warn("unread", line);
  }
  return { entries, isAndroid: form.frame === ANDROID };
}

/** Finds the frame of the export, and a stamp of its usual shape. @param {string[]} lines */
function formOf(lines) {
  const forms = FRAMES.map((frame) => {
    const all = lines.map((line) => entryOf(line, frame));
    const stamps = all.flatMap((entry) => (entry && hasAuthor(entry) ? [entry.stamp] : []));
    // The first line cannot have been pasted from another chat.
    const weight = frame === BARE ? 0.5 : all[0] && frame !== OLD_IPHONE ? SAMPLE_LINES : 1;
    return { frame, stamps, score: stamps.length * weight };
  });
  const [{ frame, stamps }] = forms.sort((a, b) => b.score - a.score);
  const counts = new Map();
  for (const { shape } of stamps) counts.set(shape, (counts.get(shape) ?? 0) + 1);
  const usual = stamps.sort((a, b) => counts.get(b.shape) - counts.get(a.shape)).at(0);
  return usual && { frame, usual };
}

/** @param {Entry} entry */
const hasAuthor = ({ text }) => /:(?:\s|$|\u200e)|：/.test(text);

/** Whether a line has a time stamp of any form, and then an author. @param {string} line */
function resemblesMessage(line) {
  if (LIKE_A_MESSAGE.test(line)) return true;
  return FRAMES.some((frame) => {
    const entry = entryOf(line, frame);
    // Many sentences with a number and a time fit the bare frame.
    return entry && hasAuthor(entry) && (frame !== BARE || entry.stamp.date.length > 1);
  });
}

/** Only dates of numbers count: names of months differ in punctuation. @param {Stamp} stamp @param {Stamp} usual */
const isUnusual = ({ date, shape }, usual) => date.length === 3 && shape !== usual.shape;

/** Tells entries from dates that people have typed into a text. @param {Entry} entry @param {Stamp} usual */
function isLike(entry, usual) {
  const { shape, date } = entry.stamp;
  if (shape === usual.shape) return true;
  // Lines that were copied from WhatsApp Web begin with the time.
  if (shape.startsWith("9:") !== usual.shape.startsWith("9:")) return false;
  return hasAuthor(entry) && shape[0] === usual.shape[0] && (date.length === 3 || usual.date.length < 3);
}

/** @param {string} line @param {RegExp} frame @returns {Entry | undefined} */
function entryOf(line, frame) {
  const visible = line
    .slice(0, 100)
    .replace(MARKS, "")
    .replace(/[\u00a0\u2009\u202f]/g, " ");
  const found = frame.exec(withAsciiDigits(visible));
  const stamp = found && stampOf(found[1]);
  if (!found || !stamp) return undefined;
  if (/[۰-۹]/.test(visible.slice(0, found[0].length))) stamp.hasPersianDigits = true;
  let end = found[0].length;
  for (const { index } of line.slice(0, 100).matchAll(MARKS)) if (index < end) end++;
  return { head: found[0].trimStart(), stamp, text: line.slice(end) };
}
