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
import { planVideo } from "./video-plan.js";

/** @import { CompressVideo } from "../../client/rookery.js" */
/** @typedef {Parameters<CompressVideo>[1]} Options */

/** Time without progress after which a codec counts as broken, in milliseconds. */
const STALL_MS = 60_000;
/** Frames from which the bitrate and the frame rate are estimated. */
const SAMPLE = 900;

/** End of the last conversion. Phones have few encoders, so videos take turns. @type {Promise<unknown>} */
let last = Promise.resolve();

/** @type {CompressVideo} */
export const compressVideo = (file, options) => {
  const result = last.then(async () => {
    const input = new Input({ source: new BlobSource(file), formats: [MP4, QTFF, MATROSKA, WEBM] });
    try {
      return await convert(input, options);
    } catch (error) {
      if (!options.signal.aborted) console.warn("cannot compress a video:", error);
      return undefined;
    } finally {
      input.dispose();
    }
  });
  last = result.then(() => {});
  return result;
};

/** @param {Input} input @param {Options} options */
async function convert(input, options) {
  const track = await input.getPrimaryVideoTrack();
  // H.264 has no transparent parts.
  if (!track || (await track.canBeTransparent())) return undefined;
  const { averageBitrate: bitrate, averagePacketRate: frameRate } = await track.computePacketStats(SAMPLE);
  const size = { width: await track.getDisplayWidth(), height: await track.getDisplayHeight() };
  const plan = planVideo({ ...size, bitrate, frameRate, codec: await track.getCodecParameterString() }, options.best);
  const { width, height } = plan ?? size;
  const { target, written } = blobTarget();
  const conversion = await Conversion.init({
    input,
    output: new Output({ format: new Mp4OutputFormat(), target }),
    tracks: "primary",
    video: plan && {
      codec: "avc",
      width,
      height,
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
  return { file: written(), w: width, h: height };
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
