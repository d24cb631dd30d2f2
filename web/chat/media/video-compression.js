// Video compression: converts a video to MP4 with H.264 and AAC, with mediabunny and the codecs of the browser.

import {
  BlobSource,
  Conversion,
  Input,
  MATROSKA,
  MP4,
  Mp4OutputFormat,
  Output,
  QTFF,
  Quality,
  StreamTarget,
  WEBM,
} from "mediabunny";
import { editListsOf, hidesPart, isCanvasTrue } from "../../client/internal.js";
import { isFaithful, outlineOf } from "./video-outline.js";
import { planVideo } from "./video-plan.js";

/** @import { CompressVideo } from "../../client/rookery.js" */
/** @import { InputTrack } from "mediabunny" */
/** @typedef {Parameters<CompressVideo>[1]} Options */
/** @typedef {ReturnType<typeof planVideo>} Plan */

/** Time without progress after which a codec counts as broken, in milliseconds. */
const STALL_MS = 60_000;
/** Frames from which the bitrate and the frame rate are estimated. */
const SAMPLE = 900;

/** End of the last conversion. Phones have few encoders, so videos take turns. @type {Promise<unknown>} */
let last = Promise.resolve();

/** @type {CompressVideo} */
export const compressVideo = (file, options) => {
  const result = last.then(() =>
    withInput(file, (input) => compress(file, input, options)).catch((error) => {
      if (!options.signal.aborted) console.warn("cannot compress a video:", error);
      return undefined;
    }),
  );
  last = result.then(() => {});
  return result;
};

/** @template T @param {Blob} file @param {(input: Input) => Promise<T>} read */
async function withInput(file, read) {
  const input = new Input({ source: new BlobSource(file), formats: [MP4, QTFF, MATROSKA, WEBM] });
  try {
    return await read(input);
  } finally {
    input.dispose();
  }
}

/** Returns a conversion only if it shows the same as its source. @param {Blob} file @param {Input} input @param {Options} options */
async function compress(file, input, options) {
  const track = await input.getPrimaryVideoTrack();
  const lists = await editListsOf(file);
  // H.264 has no transparent parts. The library follows only the first part of an edit list, and ignores its end.
  if (!track || (await track.canBeTransparent()) || lists.some(({ isPlain }) => !isPlain)) return undefined;
  const endOf = (/** @type {InputTrack} */ { id }) => lists.find((list) => list.track === id)?.end ?? Infinity;
  const source = await outlineOf(input, endOf);
  if (!source) return undefined;
  const { averageBitrate: bitrate, averagePacketRate: frameRate } = await track.computePacketStats(SAMPLE);
  const [codec, isCut] = [await track.getCodecParameterString(), lists.some(hidesPart)];
  const wanted = planVideo({ ...source, bitrate, frameRate, codec, isCut }, options.best);
  // The library scales frames on a canvas. Without an encoder, a copy of the frames still ends at the cut.
  const plans = [...(!wanted || (await isCanvasTrue()) ? [wanted] : []), ...(isCut ? [undefined] : [])];
  const sound = await input.getPrimaryAudioTrack();
  const end = Math.max(endOf(track), sound ? endOf(sound) : 0);
  const ms = Math.round(1_000 * Math.max(source.picture.length, source.sound?.length ?? 0));
  for (const plan of plans) {
    const converted = await convert(input, plan, end, options);
    const form = plan ?? source;
    if (converted && isFaithful(await withInput(converted, outlineOf), source, form))
      return { file: converted, w: form.width, h: form.height, ms };
  }
  return undefined;
}

/** @param {Input} input @param {Plan} plan @param {number} end In seconds. @param {Options} options */
async function convert(input, plan, end, options) {
  const { target, written } = blobTarget();
  const conversion = await Conversion.init({
    input,
    output: new Output({ format: new Mp4OutputFormat(), target }),
    tracks: "primary",
    trim: { end },
    video: plan && {
      codec: "avc",
      width: plan.width,
      height: plan.height,
      fit: "fill",
      frameRate: plan.frameRate,
      quality: new Quality({ bitrate: plan.bitrate }),
    },
    audio: { codec: "aac" },
    copy: { shiftTolerance: Infinity },
    tags: {},
    showWarnings: false,
  });
  // A missing codec must cost neither the picture nor the sound.
  const needed = (await input.getPrimaryAudioTrack()) ? 2 : 1;
  if (!conversion.isValid || conversion.utilizedTracks.length < needed) return undefined;
  await execute(conversion, options);
  return written();
}

/** Collects the output in a Blob, which the browser can move from its memory to the disk. */
function blobTarget() {
  let file = new Blob();
  const stream = new WritableStream({
    write({ data, position }) {
      const gap = new Uint8Array(Math.max(0, position - file.size));
      file = new Blob([file.slice(0, position), gap, data, file.slice(position + data.length)], { type: "video/mp4" });
    },
  });
  return { target: new StreamTarget(stream, { chunked: true }), written: () => file };
}

/** Runs a conversion until it ends, stalls or is cancelled. @param {Conversion} conversion @param {Options} options */
async function execute(conversion, { signal, onProgress }) {
  signal.throwIfAborted();
  let hasMoved = true;
  let timer;
  conversion.onProgress = (part) => {
    hasMoved = true;
    onProgress(part);
  };
  try {
    await new Promise((resolve, reject) => {
      timer = setInterval(() => {
        if (!hasMoved) reject(new Error("the codec does not answer"));
        hasMoved = false;
      }, STALL_MS);
      signal.addEventListener("abort", () => reject(signal.reason));
      conversion.execute().then(resolve, reject);
    });
  } catch (error) {
    conversion.cancel().catch((reason) => console.warn("cannot stop a codec:", reason));
    throw error;
  } finally {
    clearInterval(timer);
  }
}
