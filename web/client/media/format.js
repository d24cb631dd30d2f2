// Format: the stored form of a file, encrypted piece by piece. Any part of it can be computed alone, so that neither
// side needs the whole file in memory.
//
//   content, padded with zeros to Padmé(size)
//   = pieces of 64 KiB, the last one shorter
//   → each encrypted with AES-256-GCM, followed by its tag of 16 bytes
//
//   nonce: 7 zero bytes · number of the piece (4 bytes, big-endian) · 1 for the last piece, else 0

import { Refusal } from "../network/http.js";
import { fromBase64url } from "../model/file.js";

/** Size of a piece before its encryption, in bytes. */
export const PIECE = 65_536;
const TAG = 16;
/** Size of a stored piece. */
const SEALED = PIECE + TAG;

/**
 * Returns the length after padding (Padmé): a length with few significant bits, which reveals little about the file.
 *
 * @param {number} size
 */
export function paddedLength(size) {
  if (size < 2) return 1;
  let exponent = 0;
  while (2 ** (exponent + 1) <= size) exponent++;
  const kept = Math.floor(Math.log2(exponent)) + 1;
  const unit = 2 ** Math.max(exponent - kept, 0);
  return Math.ceil(size / unit) * unit;
}

/** Returns the length of the stored file. @param {number} size Length of the content. */
export function storedLength(size) {
  const padded = paddedLength(size);
  return padded + Math.ceil(padded / PIECE) * TAG;
}

/** Returns the encryption of the browser, which pages without a secure address do not have. */
export function webCrypto() {
  if (crypto.subtle) return crypto.subtle;
  throw new Refusal({
    code: "forbidden",
    reasonCode: "insecure_page",
    message: "photos and files need a page with a secure address (https)",
  });
}

/** @param {string} key In base64url. */
export const importKey = async (key) =>
  webCrypto().importKey("raw", fromBase64url(key), "AES-GCM", false, ["encrypt", "decrypt"]);

/** @param {number} number @param {boolean} isLast */
function cipher(number, isLast) {
  const iv = new Uint8Array(12);
  new DataView(iv.buffer).setUint32(7, number);
  iv[11] = Number(isLast);
  return { name: "AES-GCM", iv };
}

/** File of this device in its stored form, which is computed when it is read. */
export class SealedFile {
  #content;
  #key;
  #padded;

  /** @param {Blob} content @param {CryptoKey} key */
  constructor(content, key) {
    this.#content = content;
    this.#key = key;
    this.#padded = paddedLength(content.size);
    this.length = storedLength(content.size);
  }

  /** Returns a part of the stored file. @param {number} from @param {number} to */
  async read(from, to) {
    const first = Math.floor(from / SEALED);
    const end = Math.ceil(Math.min(to, this.length) / SEALED);
    const plain = new Uint8Array(Math.min(end * PIECE, this.#padded) - first * PIECE);
    plain.set(new Uint8Array(await this.#content.slice(first * PIECE, end * PIECE).arrayBuffer()));
    const pieces = await Promise.all(
      Array.from({ length: end - first }, (_, i) => {
        const number = first + i;
        const piece = plain.subarray(i * PIECE, (i + 1) * PIECE);
        return crypto.subtle.encrypt(cipher(number, (number + 1) * PIECE >= this.#padded), this.#key, piece);
      }),
    );
    const sealed = new Uint8Array(plain.length + pieces.length * TAG);
    for (const [i, piece] of pieces.entries()) sealed.set(new Uint8Array(piece), i * SEALED);
    return sealed.subarray(from - first * SEALED, to - first * SEALED);
  }
}

/**
 * Returns the part of the stored file that contains a part of the content. The end is not included.
 *
 * @param {number} size Length of the content.
 * @param {number} from
 * @param {number} to
 */
export const storedRange = (size, from, to) => ({
  from: Math.floor(from / PIECE) * SEALED,
  to: Math.min(Math.ceil(to / PIECE) * SEALED, storedLength(size)),
});

/**
 * Decrypts whole pieces. Throws if they were changed, or if they are not at their place in this file.
 *
 * @param {CryptoKey} key
 * @param {number} size Length of the content.
 * @param {number} from Place of the first piece in the stored file.
 * @param {Uint8Array<ArrayBuffer>} stored
 */
export async function unseal(key, size, from, stored) {
  const first = from / SEALED;
  const last = Math.ceil(paddedLength(size) / PIECE) - 1;
  const pieces = await Promise.all(
    Array.from({ length: Math.ceil(stored.length / SEALED) }, (_, i) =>
      crypto.subtle.decrypt(cipher(first + i, first + i === last), key, stored.subarray(i * SEALED, (i + 1) * SEALED)),
    ),
  );
  const end = Math.max(Math.min(size - first * PIECE, pieces.length * PIECE), 0);
  const content = new Uint8Array(end);
  for (const [i, piece] of pieces.entries()) {
    const at = i * PIECE;
    if (at < end) content.set(new Uint8Array(piece, 0, Math.min(piece.byteLength, end - at)), at);
  }
  return content;
}
