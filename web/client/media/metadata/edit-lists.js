// Edit lists: the parts of an MP4 or MOV file that players show. A cut without a new encoding only changes these lists, and
// leaves the removed scenes in the file.

import { Reader } from "./edits.js";
import { all, boxesIn, fieldsIn, one } from "./iso-boxes.js";

/** @import { Fields } from "./edits.js" */
/** @import { Box } from "./iso-boxes.js" */

/**
 * Edit list of a track. Times are in seconds.
 *
 * @typedef {object} EditList
 * @property {number} track Id of the track.
 * @property {number} end Time at which the track stops playing.
 * @property {number} hidden Length of the parts that are never shown.
 * @property {boolean} isPlain Whether it shows one part at its own speed.
 */
/** Entry of a list. A pause has no `from`. @typedef {{ length: number, from?: number, speed: number }} Part */
/** Samples that follow each other and have the same value. @typedef {{ count: number, time: number }} Run */

/** Longest hidden part that is no cut, in seconds. Encoders of sound add silence at both ends. */
const PADDING = 0.2;

/** @param {EditList} list */
export const hidesPart = ({ hidden }) => hidden > PADDING;

/** Whether a video has a part that players do not show. @param {Blob} file */
export const hasCutPart = async (file) => (await editListsOf(file)).some(hidesPart);

/** Returns the lists of the tracks with pictures or sound. Empty for other formats and damaged files. @param {Blob} file */
export async function editListsOf(file) {
  const reader = new Reader(file);
  try {
    // Phones add data of their own behind the last box.
    const movie = await boxesIn(reader, one(await boxesIn(reader, { body: 0, to: reader.size }, "moov"), "moov"));
    const scale = afterDates(await fieldsIn(reader, one(movie, "mvhd"))).number(4);
    /** @type {EditList[]} */
    const lists = [];
    for (const trak of all(movie, "trak")) lists.push(...(await listOf(reader, await boxesIn(reader, trak), scale)));
    return lists;
  } catch (error) {
    if (error instanceof RangeError) return [];
    throw error;
  }
}

/** @param {Reader} reader @param {Box[]} track @param {number} movieScale @returns {Promise<EditList[]>} */
async function listOf(reader, track, movieScale) {
  const [edts] = all(track, "edts");
  const [elst] = edts ? all(await boxesIn(reader, edts), "elst") : [];
  if (!elst) return [];
  const media = await boxesIn(reader, one(track, "mdia"));
  if (!/vide|soun/.test((await fieldsIn(reader, one(media, "hdlr"))).skip(8).text(4))) return [];
  const scale = afterDates(await fieldsIn(reader, one(media, "mdhd"))).number(4);
  const tables = await boxesIn(reader, one(await boxesIn(reader, one(media, "minf")), "stbl"));
  const [ctts] = all(tables, "ctts");
  const durations = runsIn(await fieldsIn(reader, one(tables, "stts")));
  const stored = lengthOfSamples(durations, ctts ? runsIn(await fieldsIn(reader, ctts)) : []) / scale;
  const parts = partsIn(await fieldsIn(reader, elst), movieScale, scale);
  const shown = parts.filter(({ from }) => from !== undefined);
  if (!shown.length) return [];
  const list = {
    track: afterDates(await fieldsIn(reader, one(track, "tkhd"))).number(4),
    end: parts.reduce((sum, { length }) => sum + length, 0),
    hidden: Math.max(0, stored - covered(shown, stored)),
    isPlain: shown.length === 1 && shown[0].speed === 1,
  };
  return [list];
}

/** Skips the version of a header, and its times of creation and change. @param {Fields} fields */
const afterDates = (fields) => fields.skip(fields.number(1) ? 19 : 11);

/** Reads a table of times. @param {Fields} table */
function runsIn(table) {
  /** @type {Run[]} */
  const runs = [];
  for (let left = table.skip(4).number(4); left > 0; left--)
    runs.push({ count: table.number(4), time: table.number(4) | 0 });
  return runs;
}

/** The last frames can be shown long after their turn to be decoded. @param {Run[]} durations @param {Run[]} delays */
function lengthOfSamples(durations, delays) {
  let [time, first, last, next] = [0, Infinity, 0, 0];
  let delay = { count: 0, time: 0 };
  for (const { count, time: duration } of durations) {
    for (let left = count; left > 0;) {
      while (!delay.count) delay = { ...(delays[next++] ?? { count: Infinity, time: 0 }) };
      const some = Math.min(left, delay.count);
      first = Math.min(first, time + delay.time);
      time += some * duration;
      last = Math.max(last, time - duration + delay.time);
      left -= some;
      delay.count -= some;
    }
  }
  return Math.max(time, last - first);
}

/** @param {Fields} elst @param {number} movieScale @param {number} scale */
function partsIn(elst, movieScale, scale) {
  const width = elst.number(1) ? 8 : 4;
  /** @type {Part[]} */
  const parts = [];
  for (let left = elst.skip(3).number(4); left > 0; left--) {
    const [length, from, speed] = [elst.number(width) / movieScale, elst.number(width), elst.number(4) / 2 ** 16];
    const isPause = from >= 2 ** (8 * width - 1);
    // The writer of a fragmented file does not know the length.
    parts.push(isPause ? { length, speed } : { length: length || Infinity, from: from / scale, speed });
  }
  return parts;
}

/** Returns the length of the media that at least one part shows. @param {Part[]} parts @param {number} stored */
function covered(parts, stored) {
  let [sum, end] = [0, 0];
  for (const { from = 0, length, speed } of parts.sort((a, b) => (a.from ?? 0) - (b.from ?? 0))) {
    const to = from + Math.min(length * speed, stored);
    sum += Math.max(0, to - Math.max(from, end));
    end = Math.max(end, to);
  }
  return sum;
}
