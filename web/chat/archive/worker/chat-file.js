// Chat file: reads the text of an export in any known format. Needs no page, so that a worker can do it.

import { parse, repaired } from "../json-values.js";
import { losesReactions } from "../outgoing-messages.js";
import { FORMAT, readOwnFormat } from "../own-format.js";
import { addWarning } from "../tally.js";
import { readTelegram } from "../telegram.js";
import { decodeText, encodingOf, GUESSED } from "../text-file.js";
import { readWhatsApp } from "../whatsapp.js";
import { t } from "../../i18n/translation.js";

/** @import { Answers, Source } from "../archive.js" */

/**
 * Returns `undefined` if the file is no chat.
 *
 * @param {Blob} file
 * @param {Answers & { name: string, files: Map<string, Source> }} options
 */
export async function readChatFile(file, options) {
  const bytes = new Uint8Array(await file.arrayBuffer());
  const encoding = encodingOf(bytes);
  const decode = (/** @type {Uint8Array} */ part) => new TextDecoder(encoding).decode(part);
  // The line separators of Unicode can stand inside the texts of JSON, where a line feed cannot.
  const archive = /^\s*\{/.test(decode(bytes.subarray(0, 1_000)))
    ? readJson(decode(bytes), options)
    : readWhatsApp(decodeText(bytes, encoding), options);
  if (!archive) return undefined;
  for (const message of archive.messages) {
    const text = message.poll?.question ?? message.text;
    if (losesReactions(message, archive.people)) addWarning(archive.warnings, "partial", text);
    if (encoding === GUESSED && /\P{ASCII}/u.test(text)) addWarning(archive.warnings, "encoding", text);
  }
  return archive;
}

/** @param {string} text @param {Answers & { files: Map<string, Source> }} options */
function readJson(text, options) {
  const json = parse(text) ?? parse(repaired(text));
  if (!json && text.includes('"messages"')) {
    throw new Error(
      t("This JSON file is damaged or incomplete. Export the chat again, and wait until the export has ended."),
    );
  }
  return json?.format === FORMAT ? readOwnFormat(text, options) : readTelegram(json, options);
}
