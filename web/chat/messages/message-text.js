// Texts of messages: links, mentions, marks such as *bold*, large emoji and files.
// Creates no elements, and translates only inside functions, so that the service worker can use it.

import { clientFieldsOf, fileOf } from "../../client/internal.js";
import { formatNumber, t } from "../i18n/translation.js";
import { lengthOfHead } from "./code-block.js";
import { LINK, linkOf } from "./links.js";

/** @typedef {import("../../client/rookery.js").MediaFile} MediaFile */
/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {(user: string) => string} NameOf Display name of a user. */

const LINK_OR_MENTION = new RegExp(String.raw`${LINK}|(?<![\w@.])@[a-z0-9._-]{1,64}`, "giu");
// `RGI_Emoji` covers flags, families and skin colours. The flag `v` exists since 2023.
const FEW_EMOJI = new RegExp("^(?:\\p{RGI_Emoji}\\s*){1,3}$", "v");
/** Characters of which emoji consist. This test spares most chats the 15 ms in which `FEW_EMOJI` is compiled. */
const EMOJI_PARTS = /^[\p{Emoji}\p{Emoji_Component}\s]+$/u;

/**
 * Divides a text into plain parts, links and mentions. `link` is the target, with the scheme `http`, `https`, `mailto` or
 * `tel`. Mentions are made only of users in `mentions`.
 *
 * @param {string} body
 * @param {readonly string[]} mentions
 * @returns {{ text: string, link?: string, user?: string }[]}
 */
export function partsOf(body, mentions) {
  const parts = [];
  let end = 0;
  for (const match of body.matchAll(LINK_OR_MENTION)) {
    const { 0: found, index } = match;
    // The path of an address without its scheme is longer than its match.
    if (index < end) continue;
    const part = found.startsWith("@") ? mention(found, mentions) : linkOf(match);
    if (!part) continue;
    parts.push({ text: body.slice(end, index) }, part);
    end = index + part.text.length;
  }
  parts.push({ text: body.slice(end) });
  return parts.filter(({ text }) => text);
}

/**
 * @param {string} found
 * @param {readonly string[]} mentions
 */
function mention(found, mentions) {
  const name = found.slice(1).toLowerCase();
  // A full stop can be a part of the name, or the end of the sentence.
  const user = [name, name.replace(/[._-]+$/, "")].find((each) => mentions.includes(each));
  return user && { text: found.slice(0, user.length + 1), user };
}

/** Elements for the marks that people know from other messengers: *bold*, _italic_, ~struck~, `code` and ```blocks```. */
export const ELEMENTS = /** @type {const} */ ({ "*": "strong", _: "em", "~": "s", "`": "code", "```": "code" });

/** @typedef {keyof typeof ELEMENTS} Mark */
/** @typedef {{ mark: Mark, start: number, end: number }} Marked Places of both marks. */

// A mark begins a word: it follows white space, an opening character, wide punctuation, an emoji, another mark or a dash.
// Only a long dash can touch the word before it, because codes have short ones.
const OPENING =
  /```|(?<=(?:^|\s)\p{Pd}?|[\p{Ps}\p{Pi}—"'¿¡，。、：！？*_~`\p{Extended_Pictographic}\u{FE0F}])([*_~`])(?!\s|\1)/gu;
const CLOSED = /^[\p{L}\p{N}]/u;
/** Beginnings that are no marks: `COUNT(*)`, `*.txt`, `~/bin`. */
const FALSE_OPENING = /^(?:[*_~](?:[\p{Pe}\p{Pf},;]|\.[^.])|~\/)/u;
/** Characters before a sign that ends no words: `src/*`, `f(*)`. The bracket of `:(` does end them. */
const FALSE_ENDING = /(?:[/\\]|(?<![:;-])\p{Ps})$/u;
/** Signs that are part of a picture: the mouth of `-_-`, a quoted `'*'`, and the star of the emoji for that key. */
const PICTURE = /([-^*~_"'.;:=+@$#<>|])(?!\1)[*_~]\1|\*(?=\u{FE0F}|\u{20E3})/gu;
const WORD = /[\p{L}\p{N}\p{Extended_Pictographic}\p{Regional_Indicator}]|\u{20E3}/u;

/** Whether a text has something to mark: a letter, a digit or an emoji. @param {string} text */
export const hasWord = (text) => WORD.test(text);

/**
 * Finds the marked parts of a text, but none inside others. A mark begins and ends a word, and has its partner on the
 * same line; a block can have many lines. Signs around no word are no marks.
 *
 * @param {string} text
 */
function* markedParts(text) {
  // Places up to which a mark has no partner. Without them, a text of many marks would take long.
  /** @type {Partial<Record<Mark, number>>} */
  const alone = {};
  const opening = new RegExp(OPENING);
  for (let found = opening.exec(text); found; found = opening.exec(text)) {
    const mark = /** @type {Mark} */ (found[0]);
    const start = found.index;
    if (start < (alone[mark] ?? 0) || text[start - 1] === mark) continue;
    if (FALSE_OPENING.test(text.slice(start, start + 3))) continue;
    const lineEnd = mark === "```" ? text.length : endOfLine(text, start);
    const end = partner(text, mark, start + mark.length, lineEnd);
    if (end < 0) {
      alone[mark] = lineEnd;
    } else if (hasWord(text.slice(start, end))) {
      yield { mark, start, end };
      opening.lastIndex = end + mark.length;
    } else {
      alone[mark] = end + mark.length;
    }
  }
}

/** @param {string} text @param {number} from */
function endOfLine(text, from) {
  const end = text.indexOf("\n", from);
  return end < 0 ? text.length : end;
}

/**
 * @param {string} text
 * @param {Mark} mark
 * @param {number} from
 * @param {number} lineEnd
 */
function partner(text, mark, from, lineEnd) {
  for (let at = text.indexOf(mark, from + 1); at >= 0 && at < lineEnd; at = text.indexOf(mark, at + 1)) {
    const ends = /\S/.test(text.charAt(at - 1)) && !CLOSED.test(text.slice(at + 1, at + 3));
    if (mark === "```" || (ends && (mark === "`" || !FALSE_ENDING.test(text.slice(at - 2, at))))) return at;
  }
  return -1;
}

/**
 * Divides a text at its marks.
 *
 * @template T
 * @param {string} body
 * @param {ReturnType<typeof partsOf>} parts
 * @param {(from: number, to: number) => T[]} plain Converts a range without marks.
 * @param {(mark: Mark, inner: T[]) => T[]} wrap Converts a range between two marks.
 * @returns {T[]}
 */
export function atMarks(body, parts, plain, wrap) {
  // Links, names and pictures can contain characters that look like marks.
  const text = parts
    .map(({ text, link, user }) => (link || user ? "x".repeat(text.length) : text))
    .join("")
    .replace(PICTURE, (picture) => "#".repeat(picture.length));
  /** @type {typeof plain} */
  const within = (from, to) => {
    /** @type {T[]} */
    const all = [];
    let done = from;
    for (const { mark, start, end } of markedParts(text.slice(from, to))) {
      const inner = ELEMENTS[mark] === "code" ? plain : within;
      const first = from + start + mark.length;
      const head = mark === "```" ? lengthOfHead(body.slice(first, from + end)) : 0;
      all.push(...plain(done, from + start), ...wrap(mark, inner(first + head, from + end)));
      done = from + end + mark.length;
    }
    all.push(...plain(done, to));
    return all;
  };
  return within(0, body.length);
}

/**
 * The text without its marks, for previews.
 *
 * @param {string} body
 * @param {readonly string[]} mentions
 */
export function withoutMarks(body, mentions) {
  return atMarks(
    body,
    partsOf(body, mentions),
    (from, to) => [body.slice(from, to)],
    (_mark, inner) => inner,
  ).join("");
}

/**
 * Whether a text consists of one to three emoji, which are shown large.
 *
 * @param {string} body
 */
export function isFewEmoji(body) {
  return body.length < 60 && EMOJI_PARTS.test(body) && FEW_EMOJI.test(body.trim());
}

/** Forms of files, with the icon in the page, the emoji in notifications, and a function for the name. */
export const FORMS = /** @type {const} */ ({
  photo: ["camera", "📷", () => t("Photo")],
  video: ["video", "🎥", () => t("Video")],
  voice: ["mic", "🎤", () => t("Voice message")],
  audio: ["music", "🎵", () => t("Audio")],
  file: ["file", "📄", () => t("File")],
});

/** Media types that all browsers show. */
const PHOTO = /^image\/(png|jpeg|webp|gif|avif|bmp)$/;

/** @type {WeakMap<Message, MediaFile | undefined>} */
const files = new WeakMap();

/**
 * Returns the file of a message, if it has one that was not deleted.
 *
 * @param {Message} message
 */
export function mediaOf(message) {
  if (message.kind !== "media" || message.erased) return undefined;
  if (!files.has(message)) files.set(message, fileOf(message));
  return files.get(message);
}

/** @param {Pick<MediaFile, "type" | "wave">} file @returns {keyof typeof FORMS} */
export function formOf({ type, wave }) {
  if (PHOTO.test(type)) return "photo";
  if (type.startsWith("video/")) return "video";
  return !type.startsWith("audio/") ? "file" : wave ? "voice" : "audio";
}

/** Whether a message is a sticker. With a caption, it is a photo. @param {Message} message */
export function isSticker(message) {
  const file = mediaOf(message);
  return !!file?.sticker && !file.text && formOf(file) === "photo";
}

/**
 * The text that the author wrote: the message itself, or the caption of a file.
 *
 * @param {Message} message
 */
export function writtenText(message) {
  return message.kind === "text" ? message.body : (mediaOf(message)?.text ?? "");
}

/**
 * The body of a message after a change of its text.
 *
 * @param {Message} message
 * @param {string} text
 */
export function bodyWith(message, text) {
  return mediaOf(message) ? JSON.stringify({ ...JSON.parse(message.body), text: text || undefined }) : text;
}

/**
 * Length of a recording: `0:07`, `1:02:45`.
 *
 * @param {number} ms
 */
export function lengthOf(ms) {
  const seconds = Math.round(ms / 1_000);
  const parts = [Math.floor(seconds / 3_600), Math.floor(seconds / 60) % 60, seconds % 60];
  return parts
    .slice(parts[0] ? 0 : 1)
    .map((part, index) => formatNumber(part).padStart(index ? 2 : 1, formatNumber(0)))
    .join(":");
}

/**
 * Whether a message is still encrypted, because it was sent to other devices. They are asked for it.
 *
 * @param {Pick<Message, "kind" | "erased">} message
 */
export function isUnreadable({ kind, erased }) {
  return kind === "mls" && !erased;
}

/**
 * Author of a message: a user, or `~` and the name of a person who has written an imported message.
 *
 * @param {Pick<Message, "conv" | "from" | "client">} message
 */
export function authorOf({ conv, from, client }) {
  const name = clientFieldsOf({ client }).import?.from;
  return conv.startsWith("g:") && name ? `~${name.slice(0, 100)}` : from;
}
