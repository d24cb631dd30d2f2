// Metadata removal: takes the location out of videos and pictures that are not encoded again. Needs no codec.

import { gifEdits, pngEdits, webpEdits } from "./animations.js";
import { Reader, applyEdits } from "./edits.js";
import { isoMediaEdits } from "./iso-media.js";
import { jpegEdits } from "./jpeg.js";
import { matroskaEdits } from "./matroska.js";

/** Formats by the first bytes of their files. Names and media types are often wrong. */
const FORMATS = [
  // Canon's raw pictures (`crx`) cannot be decoded without their metadata.
  { start: /^.{4}(ftyp(?!crx)|moov|mdat|wide)/s, editsOf: isoMediaEdits },
  { start: /^.E\xdf\xa3/s, editsOf: matroskaEdits },
  { start: /^\xff\xd8\xff/, editsOf: jpegEdits },
  { start: /^GIF8/, editsOf: gifEdits },
  { start: /^\x89PNG/, editsOf: pngEdits },
  { start: /^RIFF.{4}WEBP/s, editsOf: webpEdits },
];

/** Returns the file without its metadata. Undefined if its format is unknown or damaged. @param {Blob} file */
export async function withoutMetadata(file) {
  const reader = new Reader(file);
  try {
    const head = (await reader.read(0, 12)).text(12);
    const format = FORMATS.find(({ start }) => start.test(head));
    return format && applyEdits(file, await format.editsOf(reader));
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}
