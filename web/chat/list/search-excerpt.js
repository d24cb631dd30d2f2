// Search excerpts: the part of a found text around the searched words. Pure rules, without elements.

import { fold, wordsOf } from "../../client/internal.js";

/** Characters before the first found word, and in a whole excerpt. */
const LEAD = 20;
const LENGTH = 200;

const letters = new Intl.Segmenter();
const wholeWords = new Intl.Segmenter(undefined, { granularity: "word" });

/** Whether a search is long enough for messages. One letter of an alphabet is in nearly all. @param {string} text */
export const isSearchable = (text) => /..|[\p{sc=Han}\p{sc=Hiragana}\p{sc=Hangul}\p{S}]/u.test(wordsOf(text).join(""));

/** Returns the index in a text for an index in its folded form, by bisection. @param {string} text @param {number} index */
function unfoldedIndex(text, index) {
  let [low, high] = [0, text.length];
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if (fold(text.slice(0, middle)).length <= index) low = middle;
    else high = middle - 1;
  }
  return low;
}

/** Divides a text into found and other parts, never inside a letter. @param {string} text @param {readonly string[]} words */
function divide(text, words) {
  /** @type {{ text: string, isFound: boolean }[]} */
  const parts = [];
  const folded = fold(text);
  let end = 0;
  for (const { segment } of letters.segment(text)) {
    const start = end;
    end += fold(segment).length;
    const isFound = words.some((word) =>
      folded.substring(start - word.length + 1, end + word.length - 1).includes(word),
    );
    const last = parts.at(-1);
    if (last?.isFound === isFound) last.text += segment;
    else parts.push({ text: segment, isFound });
  }
  return parts;
}

/** Returns the parts of a text from shortly before the first found word. @param {string} text @param {readonly string[]} words Folded words. */
export function excerptOf(text, words) {
  const folded = fold(text);
  const places = words.map((word) => folded.indexOf(word)).filter((index) => index >= 0);
  const lead = places.length ? unfoldedIndex(text, Math.min(...places)) - LEAD : 0;
  const start = Math.max(wholeWords.segment(text).containing(lead)?.index ?? 0, lead - LEAD);
  const parts = divide(text.slice(start, start + LENGTH), words);
  return start ? [{ text: "… ", isFound: false }, ...parts] : parts;
}
