// Answer files: answers that are too long for a message. They are encrypted and uploaded like photos.

import {
  SealedFile,
  contentOf,
  fileOf,
  hashHere,
  importKey,
  pack,
  toBase64url,
  uploadFile,
} from "../../client/encryption-port.js";
import { random, toHex } from "../encoding.js";

/** @import { MediaFile } from "../../client/rookery.js" */
/** @import { ChatPort } from "../../client/encryption-port.js" */

const TYPE = "application/jsonl";
/** Longest line, in characters. A content of 20 KiB can be longer as JSON. */
const LINE_MAX = 2 ** 18;
/** Number of lines that are handed over at once. */
const LINES = 200;

/** Encrypts and uploads a text. Returns the description of the file. @param {ChatPort} chat @param {Blob} text @returns {Promise<MediaFile>} */
export async function storeText(chat, text) {
  const key = toBase64url(random(32));
  const packed = await pack(text, TYPE);
  const content = packed ?? text;
  const hash = await hashHere(content, key, () => {});
  const id = await uploadFile(chat, new SealedFile(content, await importKey(key)), hash, {});
  return { id, key, sha256: toHex(hash), size: content.size, type: TYPE, ...(packed && { pack: "gzip" }) };
}

/**
 * Loads a text, and returns its lines in parts. A small file can be made to unpack to any size, so only the present part is
 * in memory.
 *
 * @param {ChatPort} chat @param {unknown} described @param {number} longest Longest text, in bytes. @returns {AsyncGenerator<string[]>}
 */
export async function* linesOf(chat, described, longest) {
  const file = fileOf({ kind: "media", body: JSON.stringify(described) });
  if (!file?.id) throw new Error("an answer with earlier messages has no file");
  const tooLong = () => new Error("a file with earlier messages is too long");
  if (file.size > longest) throw tooLong();
  const pieces = [];
  for await (const piece of contentOf(chat, file, {})) pieces.push(new Blob([piece]));
  const stored = new Blob(pieces).stream();
  const plain = file.pack ? stored.pipeThrough(new DecompressionStream("gzip")) : stored;
  const reader = plain.pipeThrough(new TextDecoderStream("utf-8", { fatal: true })).getReader();
  try {
    let rest = "";
    for (let length = 0; ;) {
      const { value = "", done } = await reader.read();
      length += value.length;
      if (length > longest) throw tooLong();
      const lines = (rest + value).split("\n");
      rest = done ? "" : (lines.pop() ?? "");
      if (rest.length > LINE_MAX) throw new Error("an answer with earlier messages has a line that is too long");
      for (let at = 0; at < lines.length; at += LINES) yield lines.slice(at, at + LINES).filter(Boolean);
      if (done) return;
    }
  } finally {
    reader.cancel().catch(() => {
      // A broken stream needs no cancellation, and `read` has thrown its error.
    });
  }
}
