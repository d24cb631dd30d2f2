// Opens the files that the user has chosen: a ZIP file, or the files in it. Finds the chat and the files of its messages.

import { readInWorker } from "./worker/request.js";
import { ArchiveError, listZip, unzip } from "./zip-reader.js";
import { MARKS } from "./whatsapp/lines.js";
import { t } from "../i18n/translation.js";

/** @import { Answers, Archive, Source } from "./archive.js" */

/** Largest text of a chat, in bytes. 20,000 long messages have a few megabytes. */
const TEXT_MAX = 128 * 1_048_576;
/** Texts that are searched for a chat. */
const TEXTS_MAX = 20;
/** Files that systems add to folders and archives. */
const SYSTEM_FILE = /(^|\/)(__MACOSX\/|\._|\.DS_Store$|Thumbs\.db$|desktop\.ini$)/i;

/**
 * @param {readonly File[]} chosen
 * @param {Answers & { signal?: AbortSignal }} [options]
 * @returns {Promise<Archive>}
 */
export async function openArchive(chosen, { signal, ...answers } = {}) {
  const [first] = chosen;
  const isZip = chosen.length === 1 && first && !/\.(txt|json|html)$/i.test(first.name);
  const sources = isZip
    ? await sourcesOf(first)
    : chosen.map((file) => ({
        name: (file.webkitRelativePath || file.name).normalize("NFC"),
        size: file.size,
        open: async () => file,
      }));
  const all = sources.filter(({ name }) => !SYSTEM_FILE.test(name));
  const texts = textsIn(all);
  const same = texts.filter((source) => rankOf(source) === rankOf(texts[0]) && rankOf(source) < NAMES.length - 1);
  if (same.length > 1)
    throw new ArchiveError(
      t("{count, plural, other {Here are # chats. Unpack the ZIP file, and choose the files of one chat.}}", {
        count: same.length,
      }),
    );
  for (const source of texts) {
    signal?.throwIfAborted();
    const isOnly = all.length === 1 || rankOf(source) < NAMES.length - 1;
    // A large file among others is probably an attachment.
    if (source.size > TEXT_MAX && !isOnly) continue;
    if (source.size > TEXT_MAX) {
      throw new ArchiveError(
        t("The text of this chat has {size} MB. At most {limit} MB are possible: divide it into several files.", {
          size: Math.round(source.size / 1_048_576),
          limit: TEXT_MAX / 1_048_576,
        }),
      );
    }
    const options = { ...answers, name: nameFor(source, first), files: filesFor(source, all) };
    const archive = await readInWorker(await source.open(signal), options, signal);
    // The texts after it are attachments of this chat.
    if (archive) return archive;
  }
  throw new ArchiveError(reasonFor(all));
}

/** @param {File} file @returns {Promise<Source[]>} */
async function sourcesOf(file) {
  return (await listZip(file)).map((entry) => ({
    name: entry.name,
    size: entry.size,
    open: (signal) => unzip(file, entry, { signal }),
  }));
}

/** Names of chats, the most probable first. The last one can be any text. */
const NAMES = [
  /(^|\/)messages\.json$/,
  /(^|\/)result\.json$/,
  /(^|\/)_chat\.txt$/,
  /whatsapp[^/]*\.txt$/i,
  /\.(txt|json)$/i,
];

/** @param {Source | undefined} source */
const rankOf = (source) => NAMES.findIndex((pattern) => pattern.test(source?.name ?? ""));

/** Texts that can be a chat, the most probable first. @param {readonly Source[]} all */
function textsIn(all) {
  return all
    .filter((source) => rankOf(source) >= 0)
    .sort((a, b) => rankOf(a) - rankOf(b))
    .slice(0, TEXTS_MAX);
}

/**
 * Files by their path from the folder of the chat. Chosen files have lost their folder.
 *
 * @param {Source} chat
 * @param {readonly Source[]} all
 */
function filesFor(chat, all) {
  const folder = chat.name.slice(0, chat.name.lastIndexOf("/") + 1);
  /** @type {Map<string, Source>} */
  const files = new Map();
  for (const source of all) {
    if (source === chat || !source.name.startsWith(folder)) continue;
    const path = source.name.slice(folder.length);
    files.set(path, source).set(path.replace(MARKS, ""), source);
    if (!folder && !path.includes("/")) files.set(`files/${path}`, source);
  }
  return files;
}

/** Name that has the title of the chat. @param {Source} source @param {File | undefined} chosen */
function nameFor({ name }, chosen) {
  const own = name.slice(name.lastIndexOf("/") + 1);
  return /whatsapp/i.test(own) ? own : chosen?.webkitRelativePath?.split("/")[0] || (chosen?.name ?? own);
}

/** Reason why no chat was found. @param {readonly Source[]} all */
function reasonFor(all) {
  if (all.length === 1 && !all[0]?.size) return t("This file is empty. Export the chat again.");
  if (all.length > 0 && all.every(({ name }) => /\.zip$/i.test(name))) {
    return t("This ZIP file contains other ZIP files. Unpack it, and choose one of them.");
  }
  if (all.some(({ name }) => /(^|\/)messages\d*\.html$/.test(name))) {
    return t("This export of Telegram has the format HTML. Export the chat again, and choose the format JSON.");
  }
  return t(
    "No chat was found here. Choose an export of WhatsApp, Telegram or this app: the whole ZIP file, or the text file with its photos.",
  );
}
