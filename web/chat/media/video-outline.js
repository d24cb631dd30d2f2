// Video outline: tracks, length and size of a video, by which a conversion is compared with its source.

import { EncodedPacketSink } from "mediabunny";

/** @import { Input, InputTrack } from "mediabunny" */
/** Shown part of a track: its length in seconds, and its number of packets. @typedef {{ length: number, count: number }} Span */
/** @typedef {{ width: number, height: number, picture: Span, sound?: Span }} Outline */

/** Smallest difference of two lengths that counts, in seconds. */
const LENGTH_TOLERANCE = 0.3;
/** Part of the frames that a conversion must keep. */
const FRAMES_KEPT = 0.9;

/**
 * Undefined for a file without pictures.
 *
 * @param {Input} input @param {(track: InputTrack) => number} [endOf] Time at which a track stops playing.
 * @returns {Promise<Outline | undefined>}
 */
export async function outlineOf(input, endOf = () => Infinity) {
  const [picture, sound] = [await input.getPrimaryVideoTrack(), await input.getPrimaryAudioTrack()];
  if (!picture) return undefined;
  return {
    width: await picture.getDisplayWidth(),
    height: await picture.getDisplayHeight(),
    picture: await spanOf(picture, endOf(picture)),
    sound: sound ? await spanOf(sound, endOf(sound)) : undefined,
  };
}

/** @param {InputTrack} track @param {number} end @returns {Promise<Span>} */
async function spanOf(track, end) {
  let [from, to, count] = [Infinity, 0, 0];
  const packets = new EncodedPacketSink(track).packets(undefined, undefined, { metadataOnly: true });
  for await (const { timestamp, duration } of packets) {
    if (timestamp >= end || (timestamp < 0 && timestamp + duration <= 0)) continue;
    from = Math.min(from, Math.max(0, timestamp));
    to = Math.max(to, Math.min(end, timestamp + duration));
    count++;
  }
  return { length: count && to - from, count };
}

/**
 * Whether a conversion has the tracks and the length of its source, its frames, and the planned size.
 *
 * @param {Outline | undefined} result @param {Outline} source @param {{ width: number, height: number, frameRate?: number }} plan
 */
export function isFaithful(result, { picture, sound }, { width, height, frameRate }) {
  if (!result?.picture.count || result.width !== width || result.height !== height) return false;
  // A cut falls between two frames.
  const tolerance = Math.max(LENGTH_TOLERANCE, Math.min(1, picture.length / picture.count));
  const isAsLong = (/** @type {Span | undefined} */ one, /** @type {Span | undefined} */ other) =>
    !one?.count === !other?.count && Math.abs((one?.length ?? 0) - (other?.length ?? 0)) <= tolerance;
  const frames = Math.min(picture.count, frameRate ? picture.length * frameRate : Infinity);
  return (
    isAsLong(result.picture, picture) &&
    isAsLong(result.sound, sound) &&
    result.picture.count >= Math.floor(frames * FRAMES_KEPT)
  );
}
