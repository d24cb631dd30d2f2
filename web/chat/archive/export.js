// Export: writes a conversation with its files into a ZIP file.

import { allMessages, clientFieldsOf, fileOf } from "../../client/internal.js";
import { asWritten } from "../messages/imported-messages.js";
import { changeText } from "../messages/change-text.js";
import { kindOf } from "../messages/kinds/table.js";
import { SafeNames } from "./file-names.js";
import { FORMAT } from "./own-format.js";
import { pageOf } from "./page.js";
import { ZipWriter } from "./zip-writer.js";
import { Namesakes, withUserName } from "../ui/namesakes.js";

/** @import { Chat, Conv, MediaFile, Message } from "../../client/rookery.js" */
/** @import { ExportedMessage } from "./page.js" */
/** @import { Sink } from "./zip-writer.js" */

/** Version of `messages.json`. */
const VERSION = 1;
/** Profiles that are requested for their names. */
const NAMES_MAX = 200;
/** Text that is collected before it leaves the memory of the page, in characters. */
const PIECE = 1_048_576;

/**
 * Progress of an export: messages that are read, then files that are written.
 *
 * @typedef {{ step: "messages" | "files" | "page", done: number, total?: number }} Progress
 */

/**
 * @param {Chat} chat
 * @param {Conv} conv
 * @param {Sink} sink
 * @param {{ title: string, withFiles: boolean, signal: AbortSignal, onProgress: (progress: Progress) => void }} options
 * @returns {Promise<{ messages: number, files: number, missing: number }>} `missing`: damaged and deleted files.
 */
export async function exportChat(chat, conv, sink, { title, withFiles, signal, onProgress }) {
  const me = chat.me.value?.user ?? "";
  const found = await read(chat, conv, { signal, onProgress });
  const names = await namesOf(chat, conv, found);
  const nameOf = (/** @type {string} */ user) => names.get(user) ?? user;
  const zip = new ZipWriter(sink, signal);
  const files = new Files(chat, zip, signal);
  const total = withFiles ? found.filter((message) => fileOf(message)).length : 0;
  let done = 0;
  /** @type {ExportedMessage[]} */
  const messages = [];
  for (const message of found) {
    const media = fileOf(message);
    if (media && withFiles) onProgress({ step: "files", done: done++, total });
    const entry = await exported(message, nameOf);
    if (entry.file && media && withFiles) Object.assign(entry.file, await files.add(message, media));
    messages.push(entry);
  }
  onProgress({ step: "page", done: total, total });
  const at = Date.now();
  const page = pageOf({ title, me, isGroup: conv.startsWith("g:"), at, nameOf, messages });
  await zip.add("chat.html", blobOf(page, signal), { at, pack: true });
  const people = [...names].map(([user, name]) => ({ user, name }));
  const data = jsonOf(
    { format: FORMAT, version: VERSION, exported_at: at, exported_by: me, conversation: { id: conv, title }, people },
    messages,
  );
  await zip.add("messages.json", blobOf(data, signal), { at, pack: true });
  await zip.end();
  return {
    messages: messages.filter(({ kind }) => kind !== "note").length,
    files: files.count,
    missing: files.missing,
  };
}

/**
 * Reads everything that the user can see, in the order of writing.
 *
 * @param {Chat} chat
 * @param {Conv} conv
 * @param {{ signal: AbortSignal, onProgress: (progress: Progress) => void }} options
 */
async function read(chat, conv, { signal, onProgress }) {
  /** @type {Message[]} */
  const messages = [];
  for await (const message of allMessages(chat.talk(conv))) {
    signal.throwIfAborted();
    if (message.erased || message.state === "refused" || !(message.change || message.body)) continue;
    messages.push(asWritten(message));
    if (messages.length % 100 === 0) onProgress({ step: "messages", done: messages.length });
  }
  return messages.reverse();
}

/** Names of all people who have written or reacted. @param {Chat} chat @param {Conv} conv @param {readonly Message[]} messages */
async function namesOf(chat, conv, messages) {
  const users = new Set([chat.me.value?.user ?? "", ...(conv.startsWith("u:") ? [conv.slice(2)] : [])]);
  for (const { from, change, mentions, reactions, poll } of messages) {
    for (const user of [
      from,
      ...mentions,
      ...reactions.flatMap((each) => each.users),
      ...(poll?.options.flatMap((each) => each.users) ?? []),
      ...(poll?.closed?.by ? [poll.closed.by] : []),
    ])
      users.add(user);
    for (const user of Object(change).users ?? [Object(change).user ?? from]) users.add(user);
  }
  /** @type {Map<string, string>} */
  const names = new Map();
  let asked = 0;
  for (const user of users) {
    if (user.startsWith("~")) {
      names.set(user, user.slice(1));
      continue;
    }
    let { name } = chat.person(user).value;
    if (!name && asked++ < NAMES_MAX) {
      // Deleted users have no profile.
      name = (await chat.call("GET /v1/users/{user}/profile", { user }).catch(() => undefined))?.name ?? undefined;
    }
    names.set(user, name || user);
  }
  const people = [...names].filter(([user]) => !user.startsWith("~")).map(([user, name]) => ({ user, name }));
  const namesakes = new Namesakes(people);
  for (const { user, name } of people) if (namesakes.isAmbiguous(user, name)) names.set(user, withUserName(user, name));
  return names;
}

/** @param {Message} message @param {(user: string) => string} nameOf @returns {Promise<ExportedMessage>} */
export async function exported(message, nameOf) {
  const { key, mid = key, from, at, kind, change, replyTo, edited, expiresAt, reactions, mentions } = message;
  // Nobody is `You` for the readers of an export.
  if (change) return { id: mid, from, at, kind: "note", text: changeText(change, nameOf, "") };
  const entry = { id: mid, from, at, kind, ...(await kindOf(message).export(message, nameOf)) };
  if (entry.kind === "note") return entry;
  return {
    ...entry,
    ...(mentions.length && { mentions }),
    ...(replyTo && { reply_to: replyTo }),
    ...(edited && { edited }),
    ...((clientFieldsOf(message).forwarded || message.sharedBy) && { forwarded: true }),
    ...(expiresAt && { expires_at: expiresAt }),
    ...(reactions.length && { reactions }),
  };
}

/** Files of an export. A forwarded one is written once. */
class Files {
  count = 0;
  missing = 0;
  #chat;
  #zip;
  #signal;
  #names = new SafeNames();
  /** Written files by their keys. Unsent files have no id. @type {Map<string, { path: string, size: number }>} */
  #written = new Map();

  /** @param {Chat} chat @param {ZipWriter} zip @param {AbortSignal} signal */
  constructor(chat, zip, signal) {
    this.#chat = chat;
    this.#zip = zip;
    this.#signal = signal;
  }

  /** Writes a file. Returns its path and size, or `undefined` if it is damaged, deleted or too large. @param {Message} message @param {MediaFile} media */
  async add(message, { key, name = "", type }) {
    const known = this.#written.get(key);
    if (known) return known;
    const signal = this.#signal;
    let content;
    try {
      content = await this.#chat.openFile(message, { signal });
    } catch (error) {
      const { code = "" } = /** @type {{ code?: string }} */ (error);
      if (signal.aborted || !["not_found", "gone", "bad_request", "too_large"].includes(code)) throw error;
      this.missing++;
      return undefined;
    }
    const path = `files/${this.#names.next(name || nameFor(message.at, type), type)}`;
    await this.#zip.add(path, content, { at: message.at });
    // The description has the size of the compressed content.
    const written = { path, size: content.size };
    this.#written.set(key, written);
    this.count++;
    return written;
  }
}

/** Name of a photo or voice message, by its time: `photo 2026-12-24 14.05`. @param {number} at @param {string} type */
function nameFor(at, type) {
  const local = new Date(at - new Date(at).getTimezoneOffset() * 60_000).toISOString();
  const kind = type.startsWith("image/")
    ? "photo"
    : type.startsWith("video/")
      ? "video"
      : type.startsWith("audio/")
        ? "voice"
        : "file";
  return `${kind} ${local.slice(0, 10)} ${local.slice(11, 16).replace(":", ".")}`;
}

/** @param {object} head @param {readonly ExportedMessage[]} messages */
function* jsonOf(head, messages) {
  yield `${JSON.stringify(head).slice(0, -1)},"messages":[`;
  for (const [index, message] of messages.entries()) yield `${index ? "," : ""}\n${JSON.stringify(message)}`;
  yield "\n]}\n";
}

/** Collects a long text outside of the memory of the page. @param {Iterable<string>} texts @param {AbortSignal} signal */
function blobOf(texts, signal) {
  /** @type {Blob[]} */
  const parts = [];
  let text = "";
  for (const each of texts) {
    text += each;
    if (text.length < PIECE) continue;
    signal.throwIfAborted();
    parts.push(new Blob([text]));
    text = "";
  }
  return new Blob([...parts, text]);
}
