// Video plan: decides whether a video is compressed, and to which size.

/** Most pixels of a frame, and the bits per second for that many. */
const STANDARD = { pixels: 1_280 * 720, bitrate: 2_000_000 };
const BEST = { pixels: 1_920 * 1_080, bitrate: 5_000_000 };
const BITRATE_MIN = 300_000;
const FRAME_RATE = 30;
/** Factor by which a video may exceed these values. A smaller gain is not worth the loss of quality. */
const TOLERANCE = 1.3;

/**
 * Returns the settings of the encoder. Undefined if the frames can stay as they are.
 *
 * @param {{ codec: string | null, width: number, height: number, bitrate: number, frameRate: number, isCut?: boolean }} video
 *   `codec` is a codec string, such as `avc1.64001f`. Only new frames take the hidden part out of a video that `isCut`.
 * @param {boolean} best
 */
export function planVideo({ codec, width, height, bitrate, frameRate, isCut }, best) {
  const most = best ? BEST : STANDARD;
  const share = (width * height) / most.pixels;
  const wanted = Math.max(BITRATE_MIN, Math.round(most.bitrate * Math.min(1, share)));
  // All browsers play H.264 in the profiles Baseline, Main and High.
  if (!isCut && /^avc1\.(42|4d|64)/i.test(codec ?? "") && bitrate <= wanted * TOLERANCE) return undefined;
  // H.264 needs even sides.
  const scaled = (/** @type {number} */ side) => 2 * Math.max(1, Math.round(side / Math.sqrt(Math.max(1, share)) / 2));
  return {
    width: scaled(width),
    height: scaled(height),
    // H.264 needs about twice the bits of newer codecs.
    bitrate: Math.min(wanted, Math.max(BITRATE_MIN, Math.round(2 * bitrate) || wanted)),
    frameRate: frameRate > FRAME_RATE * TOLERANCE ? FRAME_RATE : undefined,
  };
}
