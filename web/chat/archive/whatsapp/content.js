// Content of an entry in a WhatsApp export: a text, a poll, a file, or the placeholder of a file.

import { placeholderFor } from "../../messages/missing-files.js";
import { MARKS } from "./lines.js";
import { EDITED, FILE_LABEL, OMITTED } from "./phrases.js";
import { pollIn } from "./polls.js";

/** @import { ArchivedMessage, Source } from "../archive.js" */

/**
 * @typedef {object} Content
 * @property {Pick<ArchivedMessage, "text" | "file" | "about" | "edited" | "poll">} fields
 * @property {string} key Part of the message's id. Another key would double the message in a chat that is imported again.
 * @property {boolean} isMissing Whether its file is not in the export.
 * @property {boolean} [isMarked] Whether the text begins like the notes of an iPhone.
 * @property {boolean} [mayBePlaceholder] Whether the text may stand for a file, in an unknown language.
 */

/** `<attached: photo.jpg>` of an iPhone, in any language. */
const ATTACHED = /<[^<>:：\n]{1,40}[:：]\s?([^<>/\\\n]{1,255}\.\w{1,8})\s?>/;
/** `<photo.jpg eklendi>` in languages with the verb at the end. */
const LABEL_LAST = /<\s?(\d{8}-[^<>/\\\n]{1,255}\.\w{1,8})\s[^<>\n]{1,40}>/;
/** `photo.jpg (file attached)` of Android, `photo.jpg <attached>` of older iPhones. A caption follows in the next line. */
const FILE_FIRST = /^([^<>/\\\n]{1,255}\.\w{1,8})\s?[(（<]([^()\n]{2,60})[)）>](?:\n|$)/;
/** The same forms for a name without an extension. They count only if the export has the file. */
const BARE_NAMES = [/<[^<>:：\n]{1,40}[:：]\s?([^<>\n]{1,255}?)\s?>/, /^(.{1,255}) \(([^()\n]{2,60})\)(?:\n|$)/];
/** Text in place of a file, which can have a caption: the first line on Android, the marked end on iPhones. */
const PLACEHOLDER = /^<[^<>\n]+>(?=\n|$)|\u200e[^\u200e\n]{1,40}$/;
/** The same in any language: only words, and no tag such as `<b>`. */
const LIKE_A_PLACEHOLDER = /^<(?!\w+>)[\p{L}\p{M} '’-]{2,60}>(?=\n|$)| \u200e[\p{L}\p{M} '’-]{2,40}$/u;
/** Names that WhatsApp gives to photos, videos, voice messages and stickers. */
const OWN_NAME = /^(?:(?:IMG|VID|AUD|PTT|STK|DOC)-\d{8}-WA\d+|\d{8}-[A-Z]+-\d{4}-)/;
/** Those of voice messages, and of stickers. iPhones call other sounds `AUDIO`, too. */
const VOICE_NAME = /^(?:PTT-\d{8}-WA|\d{8}-AUDIO-.*\.opus$)/;
const STICKER_NAME = /^(?:STK-\d{8}-WA|\d{8}-STICKER-)/;
/** Most words of a placeholder without brackets. A longer text is that of a person. */
const PLACEHOLDER_WORDS = 3;
/** Text of Android for a photo that could be seen once, and for other content that it does not export. */
const NO_CONTENT = "null";
/** Invisible mark before a text that WhatsApp itself has written, on iPhones. Keyboards and pasted texts have it, too. */
const BY_PROGRAM = /^\u200e/;
/** Polls and places have such a text, too: `POLL:`, `Location: https://…`. */
const WITH_LABEL = /^\u200e+[^\n:]{2,24}:/;

/**
 * @param {string} body @param {ReadonlyMap<string, Source>} files @param {{ isLabelKnown: boolean, isAndroid: boolean }} form
 * @returns {Content}
 */
export function contentOf(body, files, { isLabelKnown, isAndroid }) {
  if (isAndroid && body === NO_CONTENT) return { fields: { text: placeholderFor({}) }, key: body, isMissing: false };
  return attachmentOf(body, files, isLabelKnown) ?? textOf(body);
}

/** Whether a stored text can stand for a file. @param {string} text */
export function isLikePlaceholder(text) {
  const label = FILE_FIRST.exec(text.replace(MARKS, ""))?.[2] ?? "";
  const isOmitted = OMITTED.test(text.slice(-60)) || /^<[^<>\n]+>(?:\n|$)/.test(text);
  return (
    text === NO_CONTENT ||
    isOmitted ||
    FILE_LABEL.test(label) ||
    [ATTACHED, LABEL_LAST, OWN_NAME].some((form) => form.test(text))
  );
}

/** @param {string} body @param {ReadonlyMap<string, Source>} files */
export function hasKnownLabel(body, files) {
  const [, name = "", label = ""] = FILE_FIRST.exec(body.replace(MARKS, "")) ?? [];
  return files.has(name) && FILE_LABEL.test(label);
}

/**
 * @param {string} body @param {ReadonlyMap<string, Source>} files
 * @param {boolean} isLabelKnown Whether the export has a known label for files. Other labels are then texts of people.
 * @returns {Content | undefined}
 */
function attachmentOf(body, files, isLabelKnown) {
  const plain = body.replace(MARKS, "").trim();
  const found =
    ATTACHED.exec(plain) ??
    LABEL_LAST.exec(plain) ??
    FILE_FIRST.exec(plain) ??
    BARE_NAMES.map((form) => form.exec(plain)).find((each) => each && files.has(each[1].normalize("NFC")));
  if (!found) return undefined;
  const [whole, written, label] = found;
  const file = written.normalize("NFC");
  const name = file.replace(/^\d{8}-/, "");
  const rest = plain.replace(whole, "").trim();
  // The name of a document stands there a second time, sometimes with its number of pages.
  const isRepeated = rest.startsWith(name);
  const end = isRepeated && /^(?:\s•\s\S+(?:[^\S\n]\S+)?| *\n| {2}|$)\s*/.exec(rest.slice(name.length));
  const caption = withoutEditMark(end ? rest.slice(name.length + end[0].length) : rest);
  const isOwnName = OWN_NAME.test(file);
  if (!files.has(file)) {
    if (label && !isOwnName && !FILE_LABEL.test(label)) return undefined;
    // People also write `<see: example.org>`.
    const isCertain = isOwnName || name !== file || FILE_LABEL.test(whole);
    const fields = isCertain ? { ...caption, text: placeholderFor({ name, caption: caption.text }) } : { text: plain };
    return { fields, key: !label || isOwnName ? plain + file : textOf(body).key, isMissing: true };
  }
  if (label && isLabelKnown && !FILE_LABEL.test(label) && !isOwnName) return undefined;
  const about = {
    name,
    ...(VOICE_NAME.test(file) && { voice: {} }),
    ...(STICKER_NAME.test(file) && { sticker: true }),
  };
  return { fields: { ...caption, file, about }, key: isRepeated ? file : rest + file, isMissing: false };
}

/** @param {string} body @returns {Content} */
function textOf(body) {
  const plain = body.replace(/^[\u200e\u200f]+/, "");
  const fields = withoutEditMark(plain);
  const placeholder = PLACEHOLDER.exec(fields.text)?.[0] ?? "";
  const isMissing = OMITTED.test(BY_PROGRAM.test(body) ? plain : placeholder);
  const key = fields.text.replace(/(^|\n)\u200e+/g, "$1");
  if (isMissing)
    return { fields: { ...fields, text: quietPlaceholder(fields.text, placeholder) ?? key }, key, isMissing };
  const poll = pollIn(key);
  if (poll) return { fields: { text: "", poll }, key, isMissing };
  const isMarked = BY_PROGRAM.test(body) && !WITH_LABEL.test(body);
  const mayBePlaceholder = !WITH_LABEL.test(body) && LIKE_A_PLACEHOLDER.test(fields.text);
  return { fields: { ...fields, text: key }, key, isMissing, isMarked, mayBePlaceholder };
}

/** Replaces WhatsApp's words for a missing file. @param {string} text @param {string} found Part of it that `PLACEHOLDER` finds. */
function quietPlaceholder(text, found) {
  const words = OMITTED.test(found) ? found : text;
  if (!words.startsWith("<") && words.split(/\s+/).length > PLACEHOLDER_WORDS) return undefined;
  return placeholderFor({ caption: text.replace(words, "").trim() });
}

/** @param {string} text @returns {Content["fields"]} */
function withoutEditMark(text) {
  const mark = text.endsWith(">") && EDITED.exec(text.slice(-200))?.[0];
  return mark ? { text: text.slice(0, -mark.length), edited: true } : { text };
}
