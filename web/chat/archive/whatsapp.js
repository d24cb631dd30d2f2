// WhatsApp exports: messages, people and files in `_chat.txt` or `WhatsApp Chat with ….txt`.

import { datesOf } from "./chat-dates.js";
import { Tally } from "./tally.js";
import { nameFor } from "./text-file.js";
import { wordsOf } from "./time-stamp.js";
import { pastedEntries, withAuthors } from "./whatsapp/authors.js";
import { entriesOf, MARKS } from "./whatsapp/lines.js";
import { hasNotePhrase, isNote, isWholeNote } from "./whatsapp/notes.js";
import { DELETED, EDITED, FILE_LABEL, OMITTED } from "./whatsapp/phrases.js";

/** @import { Answers, Archive, ArchivedMessage, Source } from "./archive.js" */

/**
 * @typedef {object} Content
 * @property {Pick<ArchivedMessage, "text" | "file" | "about" | "edited">} fields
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
/** Invisible mark before a text that WhatsApp itself has written, on iPhones. Keyboards and pasted texts have it, too. */
const BY_PROGRAM = /^\u200e/;
/** Polls and places have such a text, too: `POLL:`, `Location: https://…`. */
const WITH_LABEL = /^\u200e+[^\n:]{2,24}:/;

/**
 * Reads an export. Returns `undefined` if the text is none.
 *
 * @param {string} text Lines end with `\n`.
 * @param {Answers & { name?: string, files?: ReadonlyMap<string, Source>, now?: number }} [options] `name`: name of the
 *   file, which usually has the title of the chat.
 * @returns {Archive | undefined}
 */
export function readWhatsApp(text, { name = "", files = new Map(), now = Date.now(), ...answers } = {}) {
  const tally = new Tally();
  const { entries, isAndroid } = entriesOf(text, tally);
  if (!entries.length) return undefined;
  const title = titleOf(name);
  const stamps = entries.map(({ stamp }) => stamp);
  const { times, unread, question } = datesOf(stamps, { ...answers, now });
  const texts = entries.map((entry) => entry.text);
  const unused = new Set(files.values());
  /** @type {Map<string, number>} */
  const seen = new Map();
  /** Ids of the first messages that cannot be notes. They name the chat. @type {string[]} */
  const firstIds = [];
  /** Id of the first message without the phrase of a note. It names a chat that has only marked texts. */
  let fallbackId = "";
  const all = withAuthors(texts, title);
  const nameWords = new Set(
    [...new Set(all.map((each) => each?.from ?? ""))].flatMap((from) => wordsOf(from).split(" ")),
  );
  const pasted = pastedEntries(entries, all, times);
  const isLabelKnown = files.size > 0 && all.some((each) => each && hasKnownLabel(each.body, files));
  for (const [index, authored] of all.entries()) {
    const { head } = entries[index];
    const line = head + texts[index];
    const content = authored && (attachmentOf(authored.body, files, isLabelKnown) ?? textOf(authored.body));
    const mayBeNote = !isAndroid && content?.isMarked;
    const hasPhrase = authored && mayBeNote && hasNotePhrase(authored);
    if (!authored || !content?.key || DELETED.test(content.key) || (hasPhrase && isWholeNote(authored, nameWords))) {
      countLeftOut(line, authored ? Boolean(content?.key) : isNote(texts[index]), tally);
      continue;
    }
    const { from } = authored;
    // A possible note keeps its mark in the key, so that it never takes the id of an equal text.
    const id = idOf(head, from, hasPhrase ? `\u200e${content.key}` : content.key, seen);
    const source = files.get(content.fields.file ?? "");
    tally.add({ id, from, at: times[index], ...content.fields }, from, source);
    if (source) unused.delete(source);
    if (firstIds.length < 3 && !content.isMarked) firstIds.push(id);
    if (!hasPhrase) fallbackId ||= id;
    if (content.isMissing) tally.missing++;
    if (mayBeNote || content.mayBePlaceholder || authored.mayBeDividedNote) tally.warn("marked", line);
    if (authored.isUncertain) tally.warn("author", line);
    if (pasted.has(index)) tally.warn("pasted", line);
    if (unread.has(index)) tally.warn("undated", line);
    if (texts[index].includes("\ufffd")) tally.warn("partial", line);
  }
  for (const source of unused) tally.warn("unused", source.name);
  const written = entries[question?.index ?? 0].head.replace(/^\[|[\]\s:;–—-]+$/g, "");
  return tally.archive({
    source: "WhatsApp",
    id: nameFor(`WhatsApp\n${firstIds.join("\n") || fallbackId || tally.messages[0]?.id}`),
    title,
    ...(question && { dates: { written, options: question.options, chosen: question.chosen } }),
  });
}

/** @param {string} head @param {string} from @param {string} key @param {Map<string, number>} seen Uses of each id. */
function idOf(head, from, key, seen) {
  // The id divides at the first colon, because a longer export can show that the name ends elsewhere.
  const id = nameFor(`${head}\n${`${from}: ${key}`.replace(": ", "\n")}`);
  // Equal messages of one minute are told apart by their number.
  const count = (seen.get(id) ?? 0) + 1;
  seen.set(id, count);
  return count > 1 ? `${id}-${count}` : id;
}

/** Counts each line of an entry that is not imported. @param {string} entry @param {boolean} isKnown @param {Tally} tally */
function countLeftOut(entry, isKnown, tally) {
  if (isKnown) tally.notes++;
  for (const line of entry.split("\n").slice(isKnown ? 1 : 0)) if (line) tally.warn("unread", line);
}

/** @param {string} body @param {ReadonlyMap<string, Source>} files */
function hasKnownLabel(body, files) {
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
  if (!files.has(file)) {
    if (!label || OWN_NAME.test(file)) return { fields: { text: plain }, key: plain + file, isMissing: true };
    return FILE_LABEL.test(label) ? { ...textOf(body), isMissing: true, isMarked: false } : undefined;
  }
  if (label && isLabelKnown && !FILE_LABEL.test(label) && !OWN_NAME.test(file)) return undefined;
  const name = file.replace(/^\d{8}-/, "");
  const rest = plain.replace(whole, "").trim();
  // The name of a document stands there a second time, sometimes with its number of pages.
  const isRepeated = rest.startsWith(name);
  const end = isRepeated && /^(?:\s•\s\S+(?:[^\S\n]\S+)?| *\n| {2}|$)\s*/.exec(rest.slice(name.length));
  const text = end ? rest.slice(name.length + end[0].length) : rest;
  return {
    fields: { ...withoutEditMark(text), file, about: { name } },
    key: isRepeated ? file : rest + file,
    isMissing: false,
  };
}

/** @param {string} body @returns {Content} */
function textOf(body) {
  const plain = body.replace(/^[\u200e\u200f]+/, "");
  const fields = withoutEditMark(plain);
  const isMissing = OMITTED.test(BY_PROGRAM.test(body) ? plain : (PLACEHOLDER.exec(fields.text)?.[0] ?? ""));
  const text = fields.text.replace(/(^|\n)\u200e+/g, "$1");
  const isMarked = BY_PROGRAM.test(body) && !isMissing && !WITH_LABEL.test(body);
  const mayBePlaceholder = !isMissing && !WITH_LABEL.test(body) && LIKE_A_PLACEHOLDER.test(fields.text);
  return { fields: { ...fields, text }, key: text, isMissing, isMarked, mayBePlaceholder };
}

/** @param {string} text @returns {Content["fields"]} */
function withoutEditMark(text) {
  const mark = text.endsWith(">") && EDITED.exec(text.slice(-200))?.[0];
  return mark ? { text: text.slice(0, -mark.length), edited: true } : { text };
}

/** Title of the chat in the name of its file: `WhatsApp Chat with Ann.txt`. @param {string} name */
function titleOf(name) {
  const plain = name
    .replace(MARKS, "")
    .replace(/\.(txt|zip)$/i, "")
    .replace(/ ?\(\d+\)$/, "")
    .replace(/_/g, " ");
  return /whatsapp.*?(?: - | (?:with|mit|con|com|avec|met|med|ile|с|z|do) )(.+)$/iu.exec(plain)?.[1]?.trim() ?? "";
}
