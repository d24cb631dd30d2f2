// Encoding: texts for bytes, and hashes.

/** @typedef {Uint8Array<ArrayBuffer>} Bytes */

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true });

/** @param {string} text @returns {Bytes} */
export const utf8 = (text) => new Uint8Array(encoder.encode(text));

/** Rejects bytes that are no text. @param {Uint8Array} bytes */
export const textOf = (bytes) => decoder.decode(bytes);

/** @param {Uint8Array} bytes */
export function toBase64(bytes) {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return btoa(text);
}

/** Rejects texts that have another form than `toBase64` returns. @param {string} text @returns {Bytes} */
export function fromBase64(text) {
  const bytes = Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
  if (toBase64(bytes) !== text) throw new Error("damaged Base64");
  return bytes;
}

/** @param {Uint8Array} bytes */
export const toHex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");

/** @param {Uint8Array} bytes @param {"SHA-256" | "SHA-512"} [name] */
export const hash = async (bytes, name = "SHA-256") =>
  new Uint8Array(await crypto.subtle.digest(name, new Uint8Array(bytes)));

/** SHA-256 of a text, in hex. @param {string} text */
export const hashOf = async (text) => toHex(await hash(utf8(text)));

/** @param {number} count */
export const random = (count) => crypto.getRandomValues(new Uint8Array(count));

/** Value of bytes in big-endian order. @param {Uint8Array} bytes */
export const numberOf = (bytes) => bytes.reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n);

/** Returns digits in blocks, separated by spaces. @param {string} digits @param {number} size */
export const blocks = (digits, size) => digits.match(new RegExp(`.{${size}}`, "g"))?.join(" ") ?? "";
