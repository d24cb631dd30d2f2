// WhatsApp exports: messages, people and files in `_chat.txt` or `WhatsApp Chat with ….txt`.

import { datesOf } from "./chat-dates.js";
import { Tally } from "./tally.js";
import { nameFor } from "./text-file.js";
import { wordsOf } from "./time-stamp.js";
import { pastedEntries, withAuthors } from "./whatsapp/authors.js";
import { contentOf, hasKnownLabel } from "./whatsapp/content.js";
import { entriesOf, MARKS } from "./whatsapp/lines.js";
import { hasNotePhrase, isNote, isWholeNote } from "./whatsapp/notes.js";
import { DELETED } from "./whatsapp/phrases.js";

/** @import { Answers, Archive, Source } from "./archive.js" */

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
    const content = authored && contentOf(authored.body, files, { isLabelKnown, isAndroid });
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

/** Title of the chat in the name of its file: `WhatsApp Chat with Ann.txt`. @param {string} name */
function titleOf(name) {
  const plain = name
    .replace(MARKS, "")
    .replace(/\.(txt|zip)$/i, "")
    .replace(/ ?\(\d+\)$/, "")
    .replace(/_/g, " ");
  return /whatsapp.*?(?: - | (?:with|mit|con|com|avec|met|med|ile|с|z|do) )(.+)$/iu.exec(plain)?.[1]?.trim() ?? "";
}
