// Text files: their encoding and line ends, as different systems and programs save them.

/** Encoding of a file that is no Unicode. Its bytes do not tell the code page. */
export const GUESSED = "windows-1252";

/** Decodes a text file. @param {Uint8Array} bytes @returns {string} Lines end with `\n`. */
export function decodeText(bytes, encoding = encodingOf(bytes)) {
  return new TextDecoder(encoding).decode(bytes).replace(/\r\n?|[\u2028\u2029\u0085]/g, "\n");
}

/** @param {Uint8Array} bytes */
export function encodingOf(bytes) {
  const [first, second] = bytes;
  if (first === 0xff && second === 0xfe) return "utf-16le";
  if (first === 0xfe && second === 0xff) return "utf-16be";
  // Texts without a mark: in UTF-16, every other byte of Latin letters is 0.
  const start = bytes.subarray(0, 400);
  const zeros = (/** @type {number} */ side) => start.filter((byte, index) => index % 2 === side && !byte).length;
  if (zeros(1) > start.length / 8) return "utf-16le";
  if (zeros(0) > start.length / 8) return "utf-16be";
  try {
    new TextDecoder("utf-8", { fatal: true }).decode(bytes);
    return "utf-8";
  } catch {
    // The failure only says that the bytes are no valid UTF-8.
    return isDamaged(bytes) ? "utf-8" : GUESSED;
  }
}

/** Whether a text is UTF-8 with a few damaged places, and not in another encoding. @param {Uint8Array} bytes */
function isDamaged(bytes) {
  const text = new TextDecoder().decode(bytes);
  const damaged = text.split("\ufffd").length - 1;
  const good = text.match(/[\u0080-\ufffc]/g)?.length ?? 0;
  return damaged < good;
}

/**
 * Short name for a text, the same each time. It is no secret and no proof.
 *
 * @param {string} text
 */
export function nameFor(text) {
  let a = 0x9e37_79b9;
  let b = 0x85eb_ca6b;
  for (let index = 0; index < text.length; index++) {
    const code = text.charCodeAt(index);
    a = Math.imul(a ^ code, 0x01000193);
    b = Math.imul(b ^ code, 0x5bd1_e995);
    b ^= b >>> 15;
  }
  a = Math.imul(a ^ (a >>> 16), 0x7feb_352d);
  b = Math.imul(b ^ (b >>> 13), 0xc2b2_ae35);
  return ((a ^ (a >>> 15)) >>> 0).toString(36) + ((b ^ (b >>> 16)) >>> 0).toString(36).padStart(7, "0");
}
