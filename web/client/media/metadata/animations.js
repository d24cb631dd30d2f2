// Animated pictures (GIF, PNG, WebP): finds everything but their frames and colours.

import { bytesOf, cut, expect } from "./edits.js";

/** @import { Edit, Reader } from "./edits.js" */

const PNG_CHUNKS = /IHDR|PLTE|IDAT|IEND|acTL|fcTL|fdAT|tRNS|gAMA|cHRM|sRGB|iCCP|cICP/;
const WEBP_CHUNKS = /VP8[ LX]|ALPH|ANIM|ANMF|ICCP/;
/** Flags in the chunk `VP8X` for Exif and XMP. */
const WEBP_METADATA = 0b1100;
/** First bytes of the blocks of a GIF, and the label of the extension with the time of a frame. */
const [EXTENSION, FRAME, END, FRAME_CONTROL] = [0x21, 0x2c, 0x3b, 0xf9];

/** @param {Reader} reader */
export async function pngEdits(reader) {
  const edits = [];
  for (let at = 8; ;) {
    const fields = await reader.read(at, 8);
    const to = at + 12 + fields.number(4);
    const type = fields.text(4);
    if (type === "IEND") return [...edits, cut(to, reader.size)];
    if (!PNG_CHUNKS.test(type)) edits.push(cut(at, to));
    at = to;
  }
}

/** @param {Reader} reader */
export async function webpEdits(reader) {
  /** @type {Edit[]} */
  const edits = [];
  for (let at = 12; at < reader.size;) {
    const fields = await reader.read(at, 9);
    const type = fields.text(4);
    const size = fields.take(4).reduceRight((sum, byte) => sum * 256 + byte, 0);
    const to = at + 8 + size + (size % 2);
    expect(to <= reader.size);
    if (type === "VP8X") edits.push({ from: at + 8, to: at + 9, head: [fields.number(1) & ~WEBP_METADATA] });
    if (!WEBP_CHUNKS.test(type)) edits.push({ from: at, to: at + 4, head: bytesOf("JUNK") }, { from: at + 8, to });
    at = to;
  }
  return edits;
}

/** @param {Reader} reader */
export async function gifEdits(reader) {
  const byteAt = async (/** @type {number} */ at) => (await reader.read(at, 1)).number(1);
  const paletteSize = (/** @type {number} */ flags) => (flags & 0x80 ? 6 << (flags & 7) : 0);
  const edits = [];
  for (let at = 13 + paletteSize(await byteAt(10)); ;) {
    const from = at;
    const kind = await byteAt(at);
    if (kind === END) return [...edits, cut(at + 1, reader.size)];
    expect(kind === FRAME || kind === EXTENSION);
    at += kind === FRAME ? 11 + paletteSize(await byteAt(at + 9)) : 2;
    for (let size = 1; size; at += size + 1) size = await byteAt(at);
    if (kind === FRAME || (await byteAt(from + 1)) === FRAME_CONTROL) continue;
    const isLoopCount = at - from > 14 && (await reader.read(from + 3, 11)).text(11) === "NETSCAPE2.0";
    if (!isLoopCount) edits.push(cut(from, at));
  }
}
