// Recording of the microphone, with its loudness for a waveform.

import { mediaEvent } from "../../client/internal.js";
import { beginBusy } from "../ui/busy-tabs.js";
import { keepScreenAwake } from "../ui/wake-lock.js";
import { t } from "../i18n/translation.js";
import { WebmIndexer } from "./webm-indexer.js";

/**
 * Formats in the order of preference. All browsers play AAC, but not all can record it. iPhones play Opus in WebM from
 * iOS 17.5, and in Ogg only from 18.4.
 */
const TYPES = ["audio/mp4;codecs=mp4a.40.2", "audio/webm;codecs=opus", "audio/mp4", "audio/ogg;codecs=opus"];
/** Enough for speech. */
const BITS_PER_SECOND = 40_000;
/** Interval at which the loudness is measured. */
const LEVEL_MS = 50;
/** Time for the recorder to give its data, and the further time after an error, in milliseconds. */
const DATA_WITHIN = 10_000;
const AFTER_ERROR = 1_000;
/** Parts of the waveform that is sent. */
export const WAVE_PARTS = 64;

/** Returns the format that most devices play. @param {(type: string) => boolean} canRecord */
export const recordingType = (canRecord) => TYPES.find(canRecord);

export class Recording {
  #stream;
  #recorder;
  #audio = new AudioContext();
  #meter;
  /** @type {Blob[]} */
  #pieces = [];
  #timer;
  #endBusy;
  #endAwake = keepScreenAwake();
  #hasAllData = false;
  /** Last request for the data so far. @type {Promise<void> | undefined} */
  #listening;
  isPaused = false;
  /** Whether the microphone is still there. */
  canResume = true;
  /** Called when the microphone has gone away. */
  onLost = () => {};
  /** Loads while the user speaks. @type {WebmIndexer | undefined} */
  #indexer;
  /** Recorded time before the last pause, and the time at which the present part began. */
  #before = 0;
  #since = performance.now();
  /** Loudness since the beginning, 0 to 255 for each interval. @type {number[]} */
  levels = [];

  /** Asks for the microphone. Rejects if the user or the browser refuses it. */
  static async begin() {
    if (!navigator.mediaDevices?.getUserMedia || !("MediaRecorder" in window))
      throw new DOMException("", "InsecureError");
    return new Recording(await navigator.mediaDevices.getUserMedia({ audio: true }));
  }

  /** @param {MediaStream} stream */
  constructor(stream) {
    this.#stream = stream;
    const mimeType = recordingType((type) => MediaRecorder.isTypeSupported(type));
    this.#recorder = new MediaRecorder(stream, { mimeType, audioBitsPerSecond: BITS_PER_SECOND });
    this.#recorder.addEventListener("dataavailable", ({ data }) => {
      if (data.size) this.#pieces.push(data);
    });
    const lose = () => {
      if (!this.canResume) return;
      this.pause();
      this.canResume = false;
      this.onLost();
    };
    for (const track of stream.getTracks()) track.addEventListener("ended", lose);
    this.#recorder.addEventListener("stop", () => {
      this.#hasAllData = true;
      lose();
    });
    this.#meter = new AnalyserNode(this.#audio, { fftSize: 2048 });
    this.#audio.createMediaStreamSource(stream).connect(this.#meter);
    void this.#audio.resume();
    this.#recorder.start();
    this.#timer = setInterval(() => this.#measure(), LEVEL_MS);
    this.#endBusy = beginBusy();
    if (mimeType?.includes("webm")) this.#indexer = new WebmIndexer();
  }

  /** Recorded time in milliseconds. */
  get ms() {
    return Math.round(this.#before + (this.isPaused ? 0 : performance.now() - this.#since));
  }

  pause() {
    if (this.isPaused) return;
    this.#before = this.ms;
    this.isPaused = true;
    if (this.#recorder.state === "recording") this.#recorder.pause();
  }

  resume() {
    if (this.#recorder.state !== "paused") return;
    this.#since = performance.now();
    this.isPaused = false;
    this.#recorder.resume();
  }

  /** Returns the part that is recorded so far. */
  async listen() {
    await (this.#listening = Promise.allSettled([this.#listening]).then(() =>
      this.#collect(() => this.#recorder.requestData()),
    ));
    return this.#blob();
  }

  /** Ends the recording, and returns it. */
  async finish() {
    this.pause();
    this.canResume = false;
    try {
      // Otherwise its data would pass for the last piece.
      await Promise.allSettled([this.#listening]);
      await this.#collect(() => this.#recorder.stop());
    } catch (error) {
      // A recorder that fails gives the data that it has.
      await mediaEvent(this.#recorder, "dataavailable", AFTER_ERROR).catch(console.warn);
      if (!this.#pieces.length) {
        this.stop();
        throw error;
      }
    }
    this.#releaseMicrophone();
    const file = (await this.#indexer?.index(this.#blob())) ?? this.#blob();
    this.stop();
    return file;
  }

  /** Ends all work on the recording. */
  stop() {
    this.#releaseMicrophone();
    this.#endBusy();
    this.#indexer?.stop();
  }

  #releaseMicrophone() {
    this.canResume = false;
    clearInterval(this.#timer);
    this.#endAwake();
    for (const track of this.#stream.getTracks()) track.stop();
    void this.#audio.close().catch(() => {
      // An earlier call has closed it.
    });
  }

  /** @param {() => void} ask Makes the recorder give its data. */
  async #collect(ask) {
    if (this.#hasAllData) return;
    // A recorder that has stopped by itself is about to give the rest.
    const isActive = this.#recorder.state !== "inactive";
    const data = mediaEvent(this.#recorder, isActive ? "dataavailable" : "stop", DATA_WITHIN);
    if (isActive) ask();
    await data;
  }

  #blob() {
    return new Blob(this.#pieces, { type: this.#recorder.mimeType.replace(/;.*/, "") });
  }

  #measure() {
    if (this.isPaused) return;
    const samples = new Float32Array(this.#meter.fftSize);
    this.#meter.getFloatTimeDomainData(samples);
    this.levels.push(levelOf(samples));
  }
}

/** Returns the loudness of some samples, 0 to 255. @param {Float32Array} samples */
export function levelOf(samples) {
  const power = samples.reduce((sum, sample) => sum + sample * sample, 0) / samples.length;
  // The fourth root of the power is close to the loudness that people hear.
  return Math.min(255, Math.round(power ** 0.25 * 420));
}

/**
 * Combines levels into fewer ones.
 *
 * @param {readonly number[]} levels
 * @param {number} parts
 */
export function shorten(levels, parts) {
  const count = Math.min(parts, levels.length);
  return Array.from({ length: count }, (_, index) => {
    const part = levels.slice(
      Math.floor((index / count) * levels.length),
      Math.floor(((index + 1) / count) * levels.length),
    );
    return Math.round(part.reduce((sum, level) => sum + level, 0) / part.length);
  });
}

/**
 * Tells people how to make the microphone work.
 *
 * @param {unknown} error
 */
export function microphoneHelp(error) {
  switch (/** @type {DOMException} */ (error).name) {
    case "NotAllowedError":
      return t("Rookery has no access to the microphone. Allow it in the browser's settings for this page.");
    case "NotFoundError":
      return t("No microphone was found. Connect one and try again.");
    case "NotReadableError":
      return t("Another program is using the microphone. Close it and try again.");
    case "InsecureError":
      return t("This browser records only on pages with a secure address (https).");
    default:
      return t("The microphone does not work: {reason}", { reason: /** @type {Error} */ (error).message });
  }
}
