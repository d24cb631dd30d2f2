// File: the description of a file in the body of its message.

/** @import { MediaFile, Message } from "../rookery.js" */

/** Smallest values. A picture without a width has no shape. */
const NUMBERS = { size: 0, unpacked: 0, w: 1, h: 1, ms: 0 };
const TEXTS = ["id", "key", "sha256", "type", "name", "thumb", "pack", "wave", "text"];

/**
 * Returns the file of a message. Other programs may have written anything there, so damaged fields are left out.
 *
 * @param {Pick<Message, "kind" | "body">} message
 * @returns {MediaFile | undefined}
 */
export function fileOf({ kind, body }) {
  if (kind !== "media") return;
  /** @type {Record<string, any>} */
  let fields;
  try {
    fields = Object(JSON.parse(body));
  } catch {
    // Other programs can write any body.
    return;
  }
  /** @type {any} */
  const file = {};
  for (const [name, least] of Object.entries(NUMBERS)) {
    if (Number.isSafeInteger(fields[name]) && fields[name] >= least) file[name] = fields[name];
  }
  for (const name of TEXTS) if (typeof fields[name] === "string") file[name] = fields[name];
  if (fields.sticker === true) file.sticker = true;
  return "size" in file && "key" in file && "type" in file ? file : undefined;
}

/** Returns the size that the sender states for the content. Without `unpacked`, a packed file can be larger. @param {MediaFile} file */
export const statedSize = ({ size, pack, unpacked = 0 }) => (pack ? Math.max(size, unpacked) : size);

/** @param {Uint8Array} bytes */
export function toBase64url(bytes) {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return btoa(text).replace(/\+/g, "-").replace(/\//g, "_").replace(/=+$/, "");
}

/** @param {string} text */
export const fromBase64url = (text) =>
  Uint8Array.from(atob(text.replace(/-/g, "+").replace(/_/g, "/")), (letter) => letter.charCodeAt(0));
