// Thumbnail of a PDF file. Only the sender's device parses the file, in a worker with a deadline.

import { startWorker } from "../../client/internal.js";

/** Largest file that is read for a thumbnail, in bytes. */
const SIZE_MAX = 50_000_000;
/** Time for the download of the library and for the drawing, in milliseconds. */
const DEADLINE = 30_000;

/** End of the work on the last file. Files take turns, to limit the memory. @type {Promise<string | undefined>} */
let last = Promise.resolve(undefined);

/**
 * Returns `undefined` if the file is too large, damaged or locked, or if the worker cannot be loaded.
 *
 * @param {Blob} file @param {AbortSignal} signal
 */
export async function pdfThumbOf(file, signal) {
  if (file.size > SIZE_MAX) return undefined;
  last = last.then(() => drawInWorker(file, signal));
  return last;
}

/** @param {Blob} file @param {AbortSignal} signal @returns {Promise<string | undefined>} */
async function drawInWorker(file, signal) {
  const worker = !signal.aborted && startWorker(new URL("pdf-worker.js", import.meta.url));
  if (!worker) return undefined;
  return new Promise((resolve) => {
    const giveUp = () => resolve(undefined);
    setTimeout(giveUp, DEADLINE);
    signal.addEventListener("abort", giveUp);
    worker.onerror = giveUp;
    // PDF.js posts a message of its own when it starts in a worker.
    worker.onmessage = ({ data }) => "thumb" in data && resolve(data.thumb);
    worker.postMessage(file);
  }).finally(() => worker.terminate());
}
