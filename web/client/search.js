// Search: finds messages that are stored on this device.

import { fileOf } from "./model/file.js";
import { timeOf } from "./model/row.js";

/** @import { Conv, Message } from "./rookery.js" */
/** @import { Client } from "./chat.js" */
/** Part of the chat that this module uses. @typedef {Pick<Client, "messages" | "signedIn" | "talk">} Host */

/** Number of messages that are read at once. */
const PAGE = 500;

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
 * @param {Host} chat @param {string} text @param {Conv} [within] @param {typeof searchedText} [textOf] For an application's own kinds.
 */
export async function* search(chat, text, within, textOf = searchedText) {
  await chat.signedIn;
  const convs = within ? [within] : chat.messages.conversations;
  yield* searchIn(
    convs.map((conv) => storedMessages(chat, conv)),
    text,
    textOf,
  );
}

/** The same in the messages of some conversations. @param {AsyncIterable<Message>[]} sources Each newest first. @param {string} text */
export async function* searchIn(sources, text, textOf = searchedText) {
  const words = wordsOf(text);
  /** @param {AsyncIterable<Message>} messages @returns {AsyncGenerator<Message, undefined>} */
  const matches = async function* (messages) {
    for await (const message of messages) if (hasAll(textOf(message), words)) yield message;
  };
  const finds = words.length ? sources.map(matches) : [];
  // Merges the findings of all conversations.
  const next = await Promise.all(finds.map((find) => find.next()));
  for (;;) {
    const at = (/** @type {number} */ i) => (next[i].value ? next[i].value.at : 0);
    const newest = next.reduce((best, _, i) => (at(i) > at(best) ? i : best), 0);
    if (!next[newest]?.value) return;
    yield next[newest].value;
    next[newest] = await finds[newest].next();
  }
}

/** @param {Host} chat @param {Conv} conv @returns {AsyncGenerator<Message>} */
async function* storedMessages(chat, conv) {
  const { messages } = chat;
  const talk = chat.talk(conv);
  let rows = await messages.before(talk.conv, PAGE);
  for (; rows.length; rows = await messages.before(talk.conv, PAGE, timeOf(rows.at(-1)?.mid))) {
    for (const { row, relations } of await messages.withRelations(rows)) yield talk.project(row, relations);
  }
}

/** Returns the text of a message without names of fields and encrypted data. @param {Message} message */
function searchedText(message) {
  const { change, kind, poll, body } = message;
  if (change || kind === "call" || kind === "mls") return "";
  if (poll) return [poll.question, ...poll.options.map(({ text }) => text)].join(" ");
  const file = fileOf(message);
  return file ? `${file.text ?? ""} ${file.name ?? ""}` : body;
}
