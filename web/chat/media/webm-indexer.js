// WebM indexer: adds the length and an index to a recording. Recorders write neither, and Chromium cannot seek in the
// recordings of Firefox. A worker does this, because the page can have another copy of the library, for videos.

import { mediaEvent, startWorker } from "../../client/internal.js";

/** Time for which a recording waits for the start of the worker, and for its result, in milliseconds. */
const ANSWER_WITHIN = 10_000;

export class WebmIndexer {
  #worker = startWorker(new URL("webm-index-worker.js", import.meta.url));
  /** Last message of the worker: a recording, or a text. @type {Blob | string | undefined} */
  #answer;

  constructor() {
    this.#worker?.addEventListener("message", ({ data }) => (this.#answer = data));
    this.#worker?.addEventListener("error", () => (this.#answer = "the worker has not started"));
  }

  /** Returns the recording as it is if the worker is missing, or fails. @param {Blob} recording */
  async index(recording) {
    const worker = this.#worker;
    if (!worker) return recording;
    const nextAnswer = () => mediaEvent(worker, "message", ANSWER_WITHIN).catch(console.warn);
    if (!this.#answer) await nextAnswer();
    if (this.#answer === "ready") {
      worker.postMessage(recording);
      await nextAnswer();
    }
    if (this.#answer instanceof Blob) return this.#answer;
    console.warn("cannot add an index to a recording:", this.#answer);
    return recording;
  }

  stop() {
    this.#worker?.terminate();
  }
}
