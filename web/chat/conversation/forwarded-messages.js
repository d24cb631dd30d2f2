// Forwarded messages: copies of messages for other conversations.

import { fileOf } from "../../client/media/file.js";
import { inOrder, placeOf } from "../messages/message-blocks.js";
import { previewOf } from "../messages/preview-card.js";

/** @import { Chat, Conv, Message } from "../../client/rookery.js" */
/** @import { Client } from "../../client/chat.js" */

/** Longest wait for the cluster to keep the files, in milliseconds. */
const KEEP_WITHIN = 3_000;

/** @param {Message} message */
export const isForwardable = (message) => !message.erased && (message.kind === "text" || !!fileOf(message));

/**
 * Puts copies into the outbox. Each copy shows its own refusal. The drafts of the conversations stay.
 *
 * @param {Chat} given @param {readonly Message[]} messages @param {readonly Conv[]} convs
 */
export async function forwardMessages(given, messages, convs) {
  const chat = /** @type {Client} */ (given);
  const areKept = await keepFiles(chat, messages);
  for (const message of withAlbumsInOrder(messages)) {
    const file = fileOf(message);
    const body = file ? JSON.stringify(file) : message.body;
    // The pictures of an album stay together.
    const { album, place } = placeOf(message);
    const client = { forwarded: true, ...(album && { album, place }) };
    const preview = previewOf(message);
    const more = { ...(preview && { preview }), ...(file && !areKept && { progress: 0 }) };
    for (const conv of convs) void chat.talk(conv).post({ kind: message.kind, body, client }, more);
  }
}

/**
 * Returns whether the cluster keeps the files of messages for another period. Otherwise the outbox asks for that, and
 * texts overtake the files meanwhile.
 *
 * @param {Client} chat @param {readonly Message[]} messages
 */
async function keepFiles(chat, messages) {
  const files = messages.flatMap((message) => fileOf(message) ?? []);
  if (!files.length || chat.link.value.state !== "live") return false;
  const { keepFile } = await import("../../client/media/send.js");
  const signal = AbortSignal.timeout(KEEP_WITHIN);
  const results = await Promise.allSettled(files.map((file) => keepFile(chat, file, { signal })));
  return results.every(({ status }) => status === "fulfilled");
}

/** @param {readonly Message[]} messages */
function withAlbumsInOrder(messages) {
  /** @type {Map<unknown, Message[]>} */
  const albums = new Map();
  for (const message of messages) {
    const album = placeOf(message).album ?? message;
    albums.set(album, [...(albums.get(album) ?? []), message]);
  }
  return [...albums.values()].flatMap(inOrder);
}
