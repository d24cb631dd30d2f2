// Notes in a WhatsApp export: tells the texts of WhatsApp from texts of people that have the same phrases.

import { wordsOf } from "../time-stamp.js";
import { MARKS } from "./lines.js";
import { COMMUNITY_NOTE, LONG_NOTE, MEMBER_VERB, NOTE_ENDING, NOTE_PHRASE, NOTE_WORDS, PERSONAL } from "./phrases.js";

/** @import { Authored } from "./authors.js" */

const QUOTATION = /["“„«「].*["“”»」]/;
const LOWERCASE_WORD = /(?<![\p{L}\p{M}'’-])\p{Ll}[\p{L}\p{M}]*/gu;

/** @param {string} text Entry without an author. */
export function isNote(text) {
  const [line] = text.slice(0, 500).replace(MARKS, "").split("\n");
  return NOTE_PHRASE.test(line) || MEMBER_VERB.test(line) || COMMUNITY_NOTE.test(line.split(":")[0].trim());
}

/** An iPhone writes a note about a member as a message of this member. @param {Authored} authored */
export function hasNotePhrase({ from, body }) {
  if (body.length > 500 || body.includes("\n")) return false;
  const line = body.replace(MARKS, "");
  if (PERSONAL.test(line)) return false;
  return NOTE_PHRASE.test(line) || (line.includes(from) && MEMBER_VERB.test(line));
}

/**
 * Whether a text with the phrase of a note has only names, quotations and the words of notes.
 *
 * @param {Authored} authored
 * @param {ReadonlySet<string>} nameWords Words in the names of the authors. Other names need a capital letter.
 */
export function isWholeNote({ from, body }, nameWords) {
  const line = body.replace(NOTE_ENDING, "").replace(MARKS, "");
  if (LONG_NOTE.test(line)) return true;
  // A script without capital letters does not tell names from other words.
  if (/\p{Lo}/u.test(NOTE_PHRASE.exec(line)?.[0] ?? "")) return false;
  const namesAuthor = !wordsOf(from) || ` ${wordsOf(line)} `.includes(` ${wordsOf(from)} `);
  if (!namesAuthor && !NOTE_PHRASE.test(line)) return false;
  const words = line.replace(QUOTATION, "").replace(NOTE_PHRASE, " ").replace(MEMBER_VERB, " ").match(LOWERCASE_WORD);
  return !words || words.every((word) => NOTE_WORDS.has(word) || nameWords.has(wordsOf(word)));
}
