// Authors in a WhatsApp export. A colon ends the name, but names, texts and notes can contain colons, too.

import { DAY } from "../calendars.js";
import { MARKS } from "./lines.js";
import { COMMUNITY_NOTE, MEMBER_VERB, NOTE_PHRASE, PERSONAL } from "./phrases.js";

/** @import { Entry } from "./lines.js" */
/** @typedef {{ from: string, body: string, isUncertain?: boolean, mayBeDividedNote?: boolean }} Authored */

const AUTHOR = /^(.{1,200}?):(?: |(?=\s|$|\u200e))/;
const AUTHOR_WITH_WIDE_COLON = /^(.{1,100}?)： ?/;
/** Rest of a name behind its colon. Labels of attachments, polls and places do not fit. */
const SECOND_PART = /^([^\u200e<:\n]{1,40}): (?!https:\/\/maps)/;
/** End of `Work: Bob left`: the rest of a name, a verb, and further names. */
const NAME_AND_VERB = /^(?:\p{Lu}\S+ )+\p{Ll}+(?: \p{Lu}\S+)*$/u;
const QUOTES = /["“”„«»「」]/;

/**
 * Divides each entry into author and body. An entry without an author gives `undefined`.
 *
 * @param {readonly string[]} texts
 * @param {string} title Title of the chat: the name of the other person, unless it is a group.
 */
export function withAuthors(texts, title) {
  const all = texts.map(divide);
  /** @type {Map<string, Authored[]>} */
  const byName = new Map();
  for (const each of all) {
    if (!each) continue;
    if (!byName.has(each.from)) byName.set(each.from, []);
    byName.get(each.from)?.push(each);
  }
  /** @type {Set<string>} */
  const longNames = new Set();
  for (const [name, entries] of byName) {
    const written = entries.filter((entry) => !mayBeNote(entry));
    if (written.length) completeNames(written, title);
    else
      for (const entry of entries)
        entry.mayBeDividedNote ||= NAME_AND_VERB.test(entry.body) && !PERSONAL.test(entry.body);
    if (name.includes("：") && byName.has(name.split("：")[0])) for (const entry of entries) entry.isUncertain = true;
    for (const { from } of written) if (from.includes(": ")) longNames.add(from);
  }
  const sentences = new Set(
    [...byName.keys()].filter((name) => byName.get(name)?.every(({ body }) => isStartOfNote(name, body, byName))),
  );
  const isNote = (/** @type {Authored} */ entry) =>
    sentences.has(entry.from) ||
    (longNames.size > 0 && mayBeNote(entry) && [...longNames].some((name) => isDividedAt(entry, name)));
  return all.map((entry) => (entry && isNote(entry) ? undefined : entry));
}

/**
 * Whether the text before a colon is a sentence of WhatsApp, and no name: it is about a community, or the user or a known
 * person does something in it.
 *
 * @param {string} name @param {string} body @param {ReadonlyMap<string, unknown>} authors
 */
function isStartOfNote(name, body, authors) {
  if (COMMUNITY_NOTE.test(name)) return true;
  const action = MEMBER_VERB.exec(name) ?? NOTE_PHRASE.exec(`${name}: ${body.slice(0, 200)}`);
  if (!action || action.index >= name.length || name.split(" ").length < 3) return false;
  const subject = name.slice(0, action.index).trim();
  return authors.has(subject) || /^(You|Your)?$/.test(subject);
}

/**
 * Indexes of entries that may be lines of the message before them. They break the order of time, or their author never
 * has the usual form of date.
 *
 * @param {readonly Entry[]} entries
 * @param {readonly (Authored | undefined)[]} all Author and body of each entry.
 * @param {readonly number[]} times
 */
export function pastedEntries(entries, all, times) {
  // The first notes of a group can be out of order.
  const written = [...all.keys()].filter((index) => all[index] && !all[index].body.startsWith("\u200e"));
  const usual = new Set(written.filter((index) => !entries[index].isUnusual).map((index) => all[index]?.from));
  const pasted = new Set(written.filter((index) => !usual.has(all[index]?.from)));
  for (const [place, index] of written.entries()) {
    const previous = written[place - 1];
    if (!place || times[index] >= times[previous] - DAY) continue;
    const isPreviousAhead = times[index] >= times[written[place - 2]] && times[written[place + 1]] < times[previous];
    pasted.add(isPreviousAhead ? previous : index);
  }
  return pasted;
}

/** Whether an entry reads like `Ann added Work: Bob`. @param {Authored} entry */
const mayBeNote = ({ from, body }) => !/[:\n]/.test(body) && MEMBER_VERB.test(`${from}: ${body}`);

/** Whether the colon between author and body is that of a name. @param {Authored} entry @param {string} name */
function isDividedAt({ from, body }, name) {
  const [first, second] = name.split(": ");
  return from.endsWith(first) && body.startsWith(second);
}

/** @param {string} text @returns {Authored | undefined} */
function divide(text) {
  const found = AUTHOR.exec(text) ?? AUTHOR_WITH_WIDE_COLON.exec(text);
  if (!found) return undefined;
  const name = found[1].replace(MARKS, "").trim();
  const body = text.slice(found[0].length).trimEnd();
  // In `Ann changed the subject to “Lake: Sunday”`, the colon is inside a quotation.
  const parts = name.split(QUOTES);
  const isQuoted = parts.length % 2 === 0 && body.split(QUOTES).length % 2 === 0;
  if (isQuoted && (NOTE_PHRASE.test(name) || parts[0].trim().split(" ").length > 2)) return undefined;
  const hasPhraseInName = (NOTE_PHRASE.exec(text.slice(0, 300))?.index ?? Infinity) < name.length;
  const mayBeDividedNote = isQuoted || hasPhraseInName || MEMBER_VERB.test(name);
  // People who are not in the address book have a `~` before the name that they chose.
  return { from: name.replace(/^~\s*/, "") || name || "?", body, mayBeDividedNote };
}

/**
 * Finds names such as `Work: Bob`: all texts of `Work` begin with a second part, which repeats or is in the title.
 *
 * @param {Authored[]} entries Entries with the same first part.
 * @param {string} title
 */
function completeNames(entries, title) {
  if (!entries.every(({ body }) => SECOND_PART.test(body))) return;
  const parts = entries.map(({ body }) => body.slice(0, body.indexOf(":")));
  // Names of files have no colons.
  const letters = (/** @type {string} */ text) => text.replace(/[\s:_-]/g, "");
  if (letters(entries[0].from) === letters(title)) return;
  const isTitle = letters(entries[0].from + parts[0]) === letters(title);
  const isName = isTitle || new Set(parts).size <= parts.length / 2;
  for (const [index, entry] of entries.entries()) {
    entry.isUncertain = !isName;
    if (!isName) continue;
    entry.from += `: ${parts[index]}`;
    entry.body = entry.body.slice(parts[index].length + 2);
  }
}
