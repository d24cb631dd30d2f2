// File: the description of a file in the body of its message.

import { bodyOf } from "./content-parser.js";

/** @import { MediaFile, Message } from "../rookery.js" */

/**
 * Returns the file of a message. Other programs may have written anything there, so damaged fields are left out.
 *
 * @param {Pick<Message, "kind" | "body">} message
 * @returns {MediaFile | undefined}
 */
export function fileOf({ kind, body }) {
  if (kind !== "media") return;
  const file = bodyOf(kind, body);
  return "size" in file && "key" in file && "type" in file ? /** @type {MediaFile} */ (file) : undefined;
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
