// Search: finds messages that are stored on this device.

import { fileOf } from "../model/file.js";
import { findMessages } from "../views/query.js";

/** @import { Conv, Message } from "../rookery.js" */
/** @import { Host } from "../views/query.js" */

/** Letters that Unicode does not decompose, and Arabic letters that people write for each other. @type {Record<string, string>} */
const LETTERS = {
  ...{ ß: "ss", æ: "ae", œ: "oe", þ: "th", đ: "d", ð: "d", ħ: "h", ı: "i", ł: "l", ø: "o", ς: "σ" },
  ...{ "\u0671": "\u0627", "\u0649": "\u064a", "\u06cc": "\u064a", "\u0629": "\u0647", "\u06a9": "\u0643" },
};
const LETTER = new RegExp(`[${Object.keys(LETTERS).join("")}]`, "g");
/**
 * Accents, the optional marks of Hebrew and Arabic, the Hindi nukta, apostrophes and invisible characters. Other marks are
 * parts of their letters.
 */
const IGNORED =
  /[\u0300-\u036f]|[\u0591-\u05c7]|[\u064b-\u065f]|\u0640|\u0670|\u093c|['‘’ʻʼ]|\p{Default_Ignorable_Code_Point}/gu;
/** Codes of the full-width, Hindi, Persian and Arabic zero, descending. */
const ZEROS = [0xff10, 0x966, 0x6f0, 0x660];
/** Distance from a hiragana to its katakana in Unicode. */
const KANA_DISTANCE = 0x60;

/** Replaces the digits of other scripts with 0 to 9. @param {string} text */
export const asciiDigits = (text) =>
  text.replace(/[\uff10-\uff19\u0966-\u096f\u06f0-\u06f9\u0660-\u0669]/g, (digit) => {
    const code = digit.charCodeAt(0);
    return `${code - (ZEROS.find((zero) => zero <= code) ?? 0)}`;
  });

/** Makes texts equal that differ only in case, accents, width, or the script of digits and kana. @param {string} text */
export const fold = (text) =>
  asciiDigits(text.normalize("NFKD").toLowerCase())
    .replace(IGNORED, "")
    .replace(LETTER, (letter) => LETTERS[letter])
    .replace(/[ァ-ヶ]/g, (kana) => String.fromCharCode(kana.charCodeAt(0) - KANA_DISTANCE))
    .normalize("NFC");

/** Returns the folded words of a search. @param {string} text */
export const wordsOf = (text) => fold(text).split(/\s+/).filter(Boolean);

/** Whether a text contains each of some folded words. @param {string} text @param {readonly string[]} words */
export function hasAll(text, words) {
  const folded = fold(text);
  return words.every((word) => folded.includes(word));
}

/**
 * Finds messages that contain all words, newest first.
 *
 * @param {Host} chat @param {string} text
 * @param {{ within?: Conv, textOf?: typeof searchedText, signal?: AbortSignal }} [options] `textOf`: for an application's own kinds.
 */
export async function* search(chat, text, { within, textOf = searchedText, signal } = {}) {
  const words = wordsOf(text);
  await chat.signedIn;
  if (words.length) yield* findMessages(chat, { within, signal, matches: (message) => hasAll(textOf(message), words) });
}

/** Returns the text of a message without names of fields and encrypted data. @param {Message} message */
export function searchedText(message) {
  const { change, kind, poll, body } = message;
  if (change || message.blocked || kind === "call" || kind === "mls") return "";
  if (poll) return [poll.question, ...poll.options.map(({ text }) => text)].join(" ");
  const file = fileOf(message);
  return file ? `${file.text ?? ""} ${file.name ?? ""}` : body;
}
