// Matroska and WebM: finds tags and attachments. No byte moves.

import { expect } from "./edits.js";

/** @import { Edit, Fields, Reader } from "./edits.js" */

/** Ids of elements, without the bit that marks their length. */
const [SEGMENT, TRACKS, TRACK, TRACK_TYPE, CODEC] = [0x8538067, 0x654ae6b, 0x2e, 0x03, 0x06];
const [TAGS, ATTACHMENTS, VOID] = [0x254c367, 0x941a469, 0x6c];
const [VIDEO, AUDIO] = [1, 2];
/** Codecs whose frames are not picture files, which could have their own Exif data. */
const CODECS = /^(A_|V_(VP|AV1|MPE|THE))/;

/** Reads a number of variable length. @param {Fields} fields */
function variable(fields) {
  const first = fields.number(1);
  expect(first);
  const length = Math.clz32(first) - 23;
  const value = (first & (0xff >> length)) * 256 ** (length - 1) + fields.number(length - 1);
  return { value, length, isUnknown: value >= 2 ** (7 * length) - 1 };
}

/** Returns the header of a padding element with this total size. @param {number} size */
function voidHeader(size) {
  expect(size < 2 ** 28);
  const rest = size - 5;
  return [0x80 | VOID, ...(rest < 0 ? [0x80 | (size - 2)] : [0x10 | (rest >> 24), rest >> 16, rest >> 8, rest])];
}

/** @param {Reader} reader */
export async function matroskaEdits(reader) {
  /** @type {Edit[]} */
  const edits = [];
  for (let at = 0; at < reader.size;) {
    const fields = await reader.read(at, 24);
    const [id, size] = [variable(fields), variable(fields)];
    const from = at + id.length + size.length;
    const to = from + size.value;
    if (id.value === TRACK_TYPE) expect([VIDEO, AUDIO].includes(fields.number(size.value)));
    else if (id.value === CODEC) expect(CODECS.test(fields.text(5)));
    else if (id.value === VOID) edits.push({ from, to });
    else if (id.value === TAGS || id.value === ATTACHMENTS) edits.push({ from, to, head: voidHeader(size.value) });
    // Recorders write clusters without a size.
    at = size.isUnknown || [SEGMENT, TRACKS, TRACK].includes(id.value) ? from : to;
    expect(at <= reader.size);
  }
  return edits;
}
