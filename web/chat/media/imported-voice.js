// Imported voice message: gets the length and the waveform that its export lacks.

import { blobUrl, mediaEvent } from "../../client/internal.js";
import { levelOf, shorten, WAVE_PARTS } from "./recording.js";
import { bytesOf } from "./waveform.js";

/** Largest recording that is decoded, in bytes: some minutes. Its sound takes a hundred times as much memory. */
const DECODED_MAX = 2 ** 20;
const SAMPLE_RATE = 8_000;
/** Samples of one level. */
const LEVEL_SAMPLES = 400;
/** Time for the length of a large recording, in milliseconds. */
const LENGTH_WITHIN = 5_000;

/**
 * The waveform is flat if the browser cannot decode the recording.
 *
 * @param {Blob} file @param {{ ms?: number, wave?: string }} known @returns {Promise<{ ms: number, wave: number[] }>}
 */
export async function voiceOf(file, { ms, wave }) {
  if (ms && wave) return { ms, wave: bytesOf(wave) };
  const decoded =
    file.size <= DECODED_MAX &&
    (await decode(file).catch(() => {
      // The browser of a reader may have the codec.
    }));
  return decoded || { ms: ms || (await lengthOf(file)), wave: [0] };
}

/** @param {Blob} file */
async function decode(file) {
  const sound = await new OfflineAudioContext(1, 1, SAMPLE_RATE).decodeAudioData(await file.arrayBuffer());
  const samples = sound.getChannelData(0);
  const levels = Array.from({ length: Math.ceil(samples.length / LEVEL_SAMPLES) }, (_, index) =>
    levelOf(samples.subarray(index * LEVEL_SAMPLES, (index + 1) * LEVEL_SAMPLES)),
  );
  return { ms: Math.round(sound.duration * 1_000), wave: shorten(levels, WAVE_PARTS) };
}

/** Returns the length in milliseconds, or 0. @param {Blob} file */
async function lengthOf(file) {
  const audio = Object.assign(new Audio(), { preload: "metadata", src: blobUrl(file) });
  await mediaEvent(audio, "loadedmetadata", LENGTH_WITHIN).catch(() => {
    // The length stays unknown.
  });
  URL.revokeObjectURL(audio.src);
  return Number.isFinite(audio.duration) ? Math.round(audio.duration * 1_000) : 0;
}
