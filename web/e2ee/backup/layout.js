// Layout of a backup: which segments are merged, and which files the nodes keep. Pure rules: no storage and no network.

import { storedLength } from "../../client/encryption-port.js";

/**
 * Compressed and encrypted file. `list`: id of the list of all files that it needs. `kept`: their size with that list, in bytes.
 *
 * @typedef {{ id: string, key: string, size: number, list?: string, kept?: number }} Part
 */
/** Encrypted content of a head. Segments are always newest first. @typedef {{ index?: Part, recent: Part[] }} Root */
/** Older segments, and those that are unreadable since `at`. @typedef {{ segments: Part[], damaged?: (Part & { at: number })[] }} Index */
/** File of a message, with its stored length. @typedef {{ id: string, bytes: number, at: number }} Attachment */

/** Length from which a segment is full, in characters. An erasure uploads one segment again. */
export const SEGMENT_LENGTH = 2 ** 19;
/** Number of segments that a head names itself, so that a small write needs no new index. */
const RECENT_MAX = 4;
/** Length from which a segment moves to the index. */
const RECENT_LENGTH = 2 ** 15;
/** Number of small segments in the index that are merged. */
const SMALL_MAX = 16;
/** Upper bound of the bytes that a file adds to lists and index. */
const LISTED_BYTES = 512;

/** Returns the number of recent segments to merge with new lines. @param {number} added @param {readonly number[]} lengths */
export function countToMerge(added, lengths) {
  if (lengths.length < RECENT_MAX) return 0;
  let count = 0;
  // A segment is uploaded again only together with at least as much newer text.
  for (let sum = added; lengths.length - count >= RECENT_MAX || lengths[count] <= sum; count++) sum += lengths[count];
  return count;
}

/** Whether the recent segments move to the index. @param {readonly number[]} lengths */
export const isIndexDue = (lengths) => lengths.length > RECENT_MAX || lengths.some((length) => length >= RECENT_LENGTH);

/** Returns the segments of the index to merge. @param {readonly Part[]} segments @param {(part: Part) => number} lengthOf */
export function smallSegments(segments, lengthOf) {
  const small = segments.filter((part) => lengthOf(part) < SEGMENT_LENGTH / 4);
  return small.length < SMALL_MAX ? [] : small.slice(-SMALL_MAX);
}

/**
 * Returns the newest attachments that fit beside all texts. One that needs over a quarter of the limit gets only the space
 * that is left, so that one video does not push out all photos.
 *
 * @param {readonly Attachment[]} attachments @param {readonly Part[]} segments
 * @param {{ bytes_max: number, files_max: number }} limits
 */
export function selectAttachments(attachments, segments, { bytes_max: bytesMax, files_max: filesMax }) {
  let space = segments.reduce((rest, { size }) => rest - storedLength(size) - LISTED_BYTES, bytesMax - LISTED_BYTES);
  // Each segment and the index need two lines.
  const count = filesMax - 2 * (segments.length + 1);
  const isLarge = (/** @type {Attachment} */ { bytes }) => Number(bytes > bytesMax / 4);
  /** @type {Set<Attachment>} */
  const selected = new Set();
  for (const file of [...attachments].sort((a, b) => isLarge(a) - isLarge(b) || b.at - a.at)) {
    if (selected.size >= count || file.bytes + LISTED_BYTES > space) continue;
    space -= file.bytes + LISTED_BYTES;
    selected.add(file);
  }
  return selected;
}

/**
 * Returns a list for the nodes, and the bytes that it keeps.
 *
 * @param {readonly Part[]} required @param {readonly Omit<Attachment, "at">[]} [optional] Files that can be gone.
 */
export function listOf(required, optional = []) {
  const text = [
    ...required.map(({ id, size }) => `file ${id} ${storedLength(size)}\n`),
    ...optional.map(({ id, bytes }) => `media ${id} ${bytes}\n`),
    ...required.map(({ list }) => (list ? `list ${list}\n` : "")),
  ].join("");
  const sizes = [
    ...required.map(({ size, kept = 0 }) => storedLength(size) + kept),
    ...optional.map(({ bytes }) => bytes),
  ];
  return { text, kept: sizes.reduce((sum, size) => sum + size, text.length) };
}
