// Pure rules for emoji: the format of their lists, skin tones and search.

import { searchWords } from "../people/search-words.js";

/**
 * Entry of a list. `version`: edition of Unicode's emoji that has added it. `toned`: its form with the lightest skin tone.
 *
 * @typedef {{ emoji: string, group: string, name: string, keywords: string, version: number, toned?: string }} Emoji
 */

/** Languages with a list. */
export const EMOJI_LANGUAGES = ["en", "ar", "de", "es", "fr", "hi", "id", "ja", "pt", "ru", "zh"];

/** Modifiers for the skin: none, then from light to dark. */
export const TONES = ["", "🏻", "🏼", "🏽", "🏾", "🏿"];

/** Maximum number of search results. */
const RESULTS_MAX = 200;

/** Returns the file name of a list. @param {string} language @param {string} hash */
export const listName = (language, hash) => `emoji-${language}-${hash}.json`;

/** @param {Pick<Emoji, "emoji" | "toned">} entry @param {number} tone Index in {@link TONES}. */
export const withTone = ({ emoji, toned }, tone) =>
  toned && TONES[tone] ? toned.replaceAll(TONES[1], TONES[tone]) : emoji;

/** Returns the words of a text, each between two spaces. @param {string} text */
function spaced(text) {
  const words = searchWords(text.replace(/[:_-]|\p{Emoji_Modifier}/gu, " ")).join(" ");
  return ` ${words} `;
}

/** Searched texts of the entries. @type {WeakMap<Emoji, { name: string, all: string }>} */
const texts = new WeakMap();

/** Returns how well a word fits, from 0 for the whole name to infinity for not at all. @param {Emoji} entry @param {string} word */
function rankOf(entry, word) {
  const { name, all } = texts.get(entry) ?? {
    name: spaced(entry.name),
    all: spaced(`${entry.name} ${entry.keywords} ${entry.emoji}`),
  };
  texts.set(entry, { name, all });
  if (!all.includes(word)) return Infinity;
  const [start, whole] = [` ${word}`, ` ${word} `];
  return [name === whole, name.includes(whole), all.includes(whole), all.includes(start), true].indexOf(true);
}

/** Returns the emoji that have each word, the best first. @param {readonly Emoji[]} list @param {string} text */
export function findEmoji(list, text) {
  const words = spaced(text).split(" ").filter(Boolean);
  return list
    .map((entry) => ({ entry, rank: words.reduce((sum, word) => sum + rankOf(entry, word), 0) }))
    .filter(({ rank }) => rank < Infinity)
    .sort((one, other) => one.rank - other.rank)
    .slice(0, RESULTS_MAX)
    .map(({ entry }) => entry);
}
