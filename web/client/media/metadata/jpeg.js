// JPEG: finds everything but the picture, its colours and its orientation. Motion photos have a video after their end.

import { PARTS_MAX, bytesOf, cut, expect } from "./edits.js";

/** @import { Edit, Reader } from "./edits.js" */

/** Second bytes of markers. Segments from `APP0` on belong to applications. */
const [FIRST_RESTART, START, END, SCAN, APP0] = [0xd0, 0xd8, 0xd9, 0xda, 0xe0];
const COLOUR_SEGMENTS = /^(\xe0..JFIF|\xe2..ICC_PROFILE|\xee..Adobe)/s;
/** Markers of the frame headers that browsers decode: baseline, extended and progressive. */
const FRAMES = [0xc0, 0xc1, 0xc2];
const ORIENTATION_TAG = 0x112;
/** First of the orientations that exchange width and height. */
const FIRST_TURNED = 5;
/** Bytes that are searched at once. */
const STEP = 4_096;

/** @param {Reader} reader */
export async function jpegEdits(reader) {
  /** @type {Edit[]} */
  const edits = [];
  for (let from = 2; from < reader.size;) {
    const fields = await reader.read(from, 4);
    expect(fields.number(1) === 0xff && edits.length < PARTS_MAX);
    const marker = fields.number(1);
    if (marker === END) return [...edits, cut(from + 2, reader.size)];
    expect(marker >= 0xc0 && marker !== START && marker !== 0xff);
    const to = from + 2 + fields.number(2);
    const segment = (await reader.read(from, to - from)).take(to - from);
    const start = String.fromCharCode(...segment.subarray(1, 16));
    if (marker >= APP0 && !COLOUR_SEGMENTS.test(start))
      edits.push({ ...cut(from, to), head: start.startsWith("Exif", 3) ? orientationSegment(segment) : [] });
    from = marker === SCAN ? await endOfScan(reader, to) : to;
  }
  return edits;
}

/** Returns the size of the upright picture. @param {Reader} reader */
export async function jpegSize(reader) {
  let isTurned = false;
  for (let from = 2, parts = 0; ; parts++) {
    const fields = await reader.read(from, 9);
    expect(fields.number(1) === 0xff && parts < PARTS_MAX);
    const [marker, length] = [fields.number(1), fields.number(2)];
    if (FRAMES.includes(marker)) {
      const [height, width] = [fields.skip(1).number(2), fields.number(2)];
      return isTurned ? { width: height, height: width } : { width, height };
    }
    if (fields.text(4) === "Exif")
      isTurned = (orientationOf((await reader.read(from, length + 2)).take(length + 2)) ?? 0) >= FIRST_TURNED;
    from += length + 2;
  }
}

/** Returns the offset of the next segment. @param {Reader} reader @param {number} from */
async function endOfScan(reader, from) {
  for (; from < reader.size; from += STEP - 1) {
    const bytes = (await reader.read(from, STEP)).take(Math.min(STEP, reader.size - from));
    for (let at = bytes.indexOf(0xff); at >= 0; at = bytes.indexOf(0xff, at + 1)) {
      const next = bytes[at + 1];
      if (next && next !== 0xff && (next < FIRST_RESTART || next >= START)) return from + at;
    }
  }
  return reader.size;
}

/** Returns an Exif segment with only the orientation of another one, if that has any. @param {Uint8Array} exif */
function orientationSegment(exif) {
  const orientation = orientationOf(exif);
  if (orientation === undefined) return [];
  // Tag, type, count and value.
  const entry = [0x01, 0x12, 0, 3, 0, 0, 0, 1, 0, orientation, 0, 0];
  return [0xff, 0xe1, 0, 34, ...bytesOf("Exif\0\0MM\0*\0\0\0\b"), 0, 1, ...entry, 0, 0, 0, 0];
}

/** @param {Uint8Array} exif */
function orientationOf(exif) {
  const tiff = new DataView(exif.slice(10).buffer);
  const isLittle = tiff.getUint16(0) === 0x4949;
  const table = tiff.getUint32(4, isLittle);
  for (let left = tiff.getUint16(table, isLittle), at = table + 2; left > 0; left--, at += 12)
    if (tiff.getUint16(at, isLittle) === ORIENTATION_TAG) return tiff.getUint16(at + 8, isLittle);
  return undefined;
}
