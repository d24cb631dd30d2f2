// Stickers: the user's collection. It consists of the stickers in the conversation with oneself, so it is encrypted,
// reaches the other devices and is in the backup like all messages.

import { allMessages, drawPicture, keepFile, withoutMetadata } from "../../client/internal.js";
import { formOf, isSticker, mediaOf } from "../messages/message-text.js";

/** @import { Chat, FileOptions, Message, Talk } from "../../client/rookery.js" */

/** Maximum number of stickers in the collection. */
export const STICKERS_MAX = 100;
/** Width and height of a sticker, in pixels. */
const SIDE = 512;
/** Age of a sticker from which nodes are asked to keep its file, in milliseconds. */
const KEEP_AFTER = 7 * 86_400_000;

/** Keys of the stickers whose files this page has asked to keep. @type {Set<string>} */
const kept = new Set();

/** Returns the conversation with the collection. @param {Chat} chat */
export const notesOf = (chat) => chat.talk(`u:${chat.me.value?.user ?? ""}`);

/** Returns the messages of each sticker, the newest first. @param {Chat} chat */
export async function readStickers(chat) {
  /** @type {Map<string, Message[]>} */
  const stickers = new Map();
  try {
    for await (const message of allMessages(notesOf(chat))) {
      if (!isSticker(message) || message.state === "refused") continue;
      const id = mediaOf(message)?.id ?? message.key;
      stickers.set(id, [...(stickers.get(id) ?? []), message]);
      if (stickers.size === STICKERS_MAX) break;
    }
  } catch (error) {
    // Without a connection, the stickers on this device are enough.
    if (!stickers.size) throw error;
  }
  return [...stickers.values()];
}

/** Extends the time for which nodes store the files. @param {Chat} chat @param {Message[]} stickers */
export async function keepStickers(chat, stickers) {
  for (const message of stickers) {
    const file = mediaOf(message);
    if (!file?.id || kept.has(message.key) || Date.now() - message.at < KEEP_AFTER) continue;
    kept.add(message.key);
    await keepFile(chat, file).catch((error) => console.warn("cannot keep a sticker:", error));
  }
}

/**
 * Returns a picture as a sticker, without its place, time and camera. If the browser cannot draw one, the picture keeps its
 * form. Rejects if the browser cannot read the picture, or remove its location.
 *
 * @param {Blob} picture
 */
export async function makeSticker(picture) {
  const bitmap = await createImageBitmap(picture);
  // PNG is transparent, too.
  const form = { w: SIDE, h: SIDE, quality: 0.85, otherwise: "image/png" };
  try {
    return await drawPicture(form, (context) => drawRounded(context, bitmap));
  } catch (error) {
    const clean = formOf(picture) === "photo" && (await withoutMetadata(picture));
    // A sticker has no name.
    if (clean) return new Blob([clean], { type: picture.type });
    throw error;
  } finally {
    bitmap.close();
  }
}

/** Draws a picture with round corners into the middle of the square. @param {OffscreenCanvasRenderingContext2D} context @param {ImageBitmap} bitmap */
function drawRounded(context, bitmap) {
  const scale = SIDE / Math.max(bitmap.width, bitmap.height);
  const [width, height] = [bitmap.width * scale, bitmap.height * scale];
  const [x, y] = [(SIDE - width) / 2, (SIDE - height) / 2];
  context.roundRect(x, y, width, height, Math.min(width, height) / 8);
  context.clip();
  context.drawImage(bitmap, x, y, width, height);
}

/** @param {Talk} talk @param {Blob} sticker @param {FileOptions} [options] */
export const sendSticker = (talk, sticker, options) =>
  talk.sendFile(sticker, { ...options, sticker: true, quality: "original", w: SIDE, h: SIDE });
