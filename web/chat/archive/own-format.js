// Exports of this chat: reads `messages.json`. `docs/clients/export-format.md` describes the format.

import { kindNamed } from "../messages/kinds/table.js";
import { placeholderFor } from "../messages/missing-files.js";
import { list, parse, text, texts } from "./json-values.js";
import { Tally } from "./tally.js";
import { nameFor } from "./text-file.js";

/** @import { Imported } from "../messages/kinds/table.js" */
/** @import { Archive, ArchivedMessage, Source } from "./archive.js" */

/** Value of `format` in the file. */
export const FORMAT = "rookery-chat";

/**
 * Reads an export. Returns `undefined` for other files. Other programs can have written it, so every field can have any
 * form: a message that does not fit gives a warning.
 *
 * @param {string} json
 * @param {{ files?: ReadonlyMap<string, Source>, now?: number }} [options]
 * @returns {Archive | undefined}
 */
export function readOwnFormat(json, { files = new Map(), now = Date.now() } = {}) {
  const { format, conversation, exported_by: exporter, people, messages } = Object(parse(json));
  if (format !== FORMAT || !Array.isArray(messages)) return undefined;
  const names = new Map(list(people).map(({ user, name }) => [text(user), text(name)]));
  const tally = new Tally();
  for (const each of messages) {
    const content = each?.kind === "note" ? "note" : kindNamed(each?.kind).import(Object(each));
    const message = typeof content === "object" && messageOf(each, content);
    if (!message || Number(message.expiresAt) <= now) {
      if (message || content === "note") tally.notes++;
      else tally.warn("unread", JSON.stringify(each));
      continue;
    }
    const path = text(Object(each.file).path).normalize("NFC");
    const source = files.get(path);
    if (each.file && !source) tally.missing++;
    const read = {
      ...message,
      text: each.file && !source ? placeholderFor({ name: text(each.file.name), caption: message.text }) : message.text,
      ...(source && { file: path, about: aboutOf(each.file) }),
    };
    tally.add(read, names.get(read.from) || read.from, source);
  }
  const { id, title } = Object(conversation);
  // Both sides of a conversation name the other one.
  const sides = text(id).startsWith("u:") ? [text(id).slice(2), text(exporter)].sort().join(" ") : text(id);
  return tally.archive({ source: "Rookery", id: nameFor(`Rookery\n${sides}`), title: text(title) });
}

/** @param {Record<string, any>} given @param {Imported} content @returns {ArchivedMessage | undefined} */
function messageOf(given, content) {
  const { id, from, at, reactions, reply_to: replyTo, edited, forwarded, expires_at: expiresAt } = given;
  if (typeof id !== "string" || !text(from) || !(at > 0) || !(at < 8e15)) return undefined;
  return {
    id: /^[\w-]{1,26}$/.test(id) ? id : nameFor(id),
    from: text(from),
    at,
    ...content,
    ...(typeof replyTo === "string" && { replyTo }),
    ...(edited === true && { edited }),
    ...(forwarded === true && { forwarded }),
    ...(expiresAt > 0 && { expiresAt }),
    reactions: list(reactions).map(({ emoji, users }) => ({ emoji: text(emoji), people: texts(users) })),
  };
}

/** @param {any} file */
function aboutOf({ name, type, ms, wave, sticker }) {
  return {
    ...(text(name) && { name: text(name) }),
    ...(/^[\w.+-]+\/[\w.+-]+$/.test(text(type)) && { type }),
    ...(text(wave) && { voice: ms > 0 ? { ms, wave } : {} }),
    ...(sticker === true && { sticker }),
  };
}
