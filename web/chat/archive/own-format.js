// Exports of this chat: reads `messages.json`. `docs/export.md` describes the format.

import { list, parse, text, texts } from "./json-values.js";
import { Tally } from "./tally.js";
import { nameFor } from "./text-file.js";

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
    const message = messageOf(Object(each));
    if (!message || Number(message.expiresAt) <= now) {
      if (message || ["note", "call"].includes(each?.kind)) tally.notes++;
      else tally.warn("unread", JSON.stringify(each));
      continue;
    }
    const path = text(Object(each.file).path).normalize("NFC");
    const source = files.get(path);
    if (each.file && !source) tally.missing++;
    const read = {
      ...message,
      text: message.text || (each.file && !source ? `${text(each.file.name) || "File"} (not in the export)` : ""),
      ...(source && { file: path, about: aboutOf(each.file) }),
    };
    tally.add(read, names.get(read.from) || read.from, source);
  }
  const { id, title } = Object(conversation);
  // Both sides of a conversation name the other one.
  const sides = text(id).startsWith("u:") ? [text(id).slice(2), text(exporter)].sort().join(" ") : text(id);
  return tally.archive({ source: "Rookery", id: nameFor(`Rookery\n${sides}`), title: text(title) });
}

/** @param {Record<string, any>} given @returns {ArchivedMessage | undefined} */
function messageOf(given) {
  const { id, from, at, kind, poll, reactions, reply_to: replyTo, edited, forwarded, expires_at: expiresAt } = given;
  const isKnown = ["text", "poll", "media"].includes(kind);
  if (!isKnown || typeof id !== "string" || !text(from) || !(at > 0) || !(at < 8e15)) return undefined;
  const body = text(given.text);
  const options = list(Object(poll).options).map((option) => ({
    text: text(option.text),
    people: texts(option.users),
  }));
  if (!body && !given.file && !options.length) return undefined;
  return {
    id: /^[\w-]{1,26}$/.test(id) ? id : nameFor(id),
    from: text(from),
    at,
    text: body,
    ...(typeof replyTo === "string" && { replyTo }),
    ...(edited === true && { edited }),
    ...(forwarded === true && { forwarded }),
    ...(expiresAt > 0 && { expiresAt }),
    reactions: list(reactions).map(({ emoji, users }) => ({ emoji: text(emoji), people: texts(users) })),
    ...(options.length && { poll: { question: text(poll.question), many: poll.many === true, options } }),
  };
}

/** @param {any} file */
function aboutOf({ name, type, ms, wave }) {
  return {
    ...(text(name) && { name: text(name) }),
    ...(/^[\w.+-]+\/[\w.+-]+$/.test(text(type)) && { type }),
    ...(ms > 0 && text(wave) && { voice: { ms, wave } }),
  };
}
