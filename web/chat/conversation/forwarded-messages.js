// Forwarded messages: copies of messages for other conversations.

import { fileOf, newCid } from "../../client/internal.js";
import { kindOf } from "../messages/kinds/table.js";
import { inOrder, placeOf } from "../messages/message-blocks.js";
import { bodyWith, writtenText } from "../messages/message-text.js";
import { previewOf } from "../messages/preview-card.js";
import { publicText } from "../messages/public-text.js";

/** @import { Chat, Conv, Message } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */

/**
 * Puts copies into the outbox. Each copy shows its own refusal. The drafts of the conversations stay.
 *
 * @param {Chat} given @param {readonly Message[]} messages @param {readonly Conv[]} convs
 */
export function forwardMessages(given, messages, convs) {
  const chat = /** @type {Client} */ (given);
  for (const pictures of albumsOf(messages)) {
    // With the old id, the copies would join the original album.
    const album = pictures.length > 1 && newCid();
    for (const [place, message] of pictures.entries()) {
      // A copy has names in place of mentions, so it notifies nobody.
      const { text, spans } = publicText(chat, message);
      const original = kindOf(message).forward(message);
      const body =
        original && text !== writtenText(message) ? bodyWith({ ...message, body: original }, text) : original;
      const client = { forwarded: true, ...(album && { album, place }) };
      // Buttons belong to the bot that has sent them.
      const draft = { kind: message.kind, body, client, preview: previewOf(message), spans };
      // A file waits until the cluster has agreed to keep it longer.
      for (const conv of convs) void chat.talk(conv).post(draft, fileOf(message) ? { progress: 0 } : {});
    }
  }
}

/** Groups the pictures of each album. Other messages stay alone. @param {readonly Message[]} messages */
function albumsOf(messages) {
  /** @type {Map<unknown, Message[]>} */
  const albums = new Map();
  for (const message of messages) {
    const album = placeOf(message).album ?? message;
    albums.set(album, [...(albums.get(album) ?? []), message]);
  }
  return [...albums.values()].map(inOrder);
}
