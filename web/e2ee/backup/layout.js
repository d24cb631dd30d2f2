// Layout of a backup: which segments are merged, and which files the nodes keep. Pure rules: no storage and no network.

import { storedLength } from "../../client/encryption-port.js";

/**
 * Compressed and encrypted file. `list`: id of the list of all files that it needs. `kept`: their size with that list, in bytes.
 *
 * @typedef {{ id: string, key: string, size: number, list?: string, kept?: number }} Part
 */
/** Encrypted content of a head. Segments are always newest first. @typedef {{ index?: Part, recent: Part[] }} Root */
/** Older segments, and those that are unreadable since `at`. @typedef {{ segments: Part[], damaged?: (Part & { at: number })[] }} Index */
/** File of a message, with the stored length that its sender states. @typedef {{ id: string, bytes: number, at: number, from: string }} Attachment */
/** @typedef {{ bytes_max: number, files_max: number }} Limits */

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

/** Returns a key that is equal for all copies of a forwarded file. @param {Pick<Attachment, "id" | "bytes">} file */
export const fileKey = ({ id, bytes }) => `${id} ${bytes}`;

/**
 * Returns the attachments that fit beside all texts, each file once. The senders share the space equally (max-min fairness).
 * The newest files of a sender come first. One that needs over a quarter of the limit comes last, so that a video does not
 * push out all photos.
 *
 * @param {readonly Attachment[]} attachments @param {readonly Part[]} segments @param {Limits} limits
 * @param {(file: Attachment) => boolean} [isAbsent] Whether the nodes lack a file. Such a file gets only the space that is left.
 */
export function selectAttachments(attachments, segments, limits, isAbsent = () => false) {
  const { bytes_max: bytesMax, files_max: filesMax } = limits;
  let space = segments.reduce((rest, { size }) => rest - storedLength(size) - LISTED_BYTES, bytesMax - LISTED_BYTES);
  // Each segment and the index need two lines.
  const count = filesMax - 2 * (segments.length + 1);
  const isLarge = (/** @type {Attachment} */ { bytes }) => Number(bytes > bytesMax / 4);
  const sorted = [...attachments].sort((a, b) => isLarge(a) - isLarge(b) || b.at - a.at);
  const queues = [sorted.filter((file) => !isAbsent(file)), sorted.filter(isAbsent)];
  /** @type {Map<string, Attachment>} */
  const selected = new Map();
  for (const file of queues.flatMap((files) => byShare(files, limits))) {
    if (selected.size >= count || file.bytes + LISTED_BYTES > space || selected.has(fileKey(file))) continue;
    space -= file.bytes + LISTED_BYTES;
    selected.set(fileKey(file), file);
  }
  return new Set(selected.values());
}

/** Sorts files by the part of a limit that their sender needs up to each one. @param {readonly Attachment[]} files @param {Limits} limits */
function byShare(files, limits) {
  /** @type {Map<string, { bytes: number, keys: Set<string> }>} */
  const senders = new Map();
  const ranked = files.map((file) => {
    const used = senders.get(file.from) ?? { bytes: 0, keys: new Set() };
    senders.set(file.from, used);
    if (!used.keys.has(fileKey(file))) used.bytes += file.bytes + LISTED_BYTES;
    used.keys.add(fileKey(file));
    return { file, share: Math.max(used.bytes / limits.bytes_max, used.keys.size / limits.files_max) };
  });
  return ranked.sort((a, b) => a.share - b.share).map(({ file }) => file);
}

/**
 * Returns a list for the nodes, and the bytes that it keeps.
 *
 * @param {readonly Part[]} required @param {readonly Pick<Attachment, "id" | "bytes">[]} [optional] Files that can be gone.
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
