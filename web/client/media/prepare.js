// Prepare: pictures and videos before they are sent. Needs a browser.

import { blobUrl } from "./blob-url.js";
import { isCanvasTrue } from "./canvas.js";
import { mediaEvent } from "./media-event.js";
import { hasCutPart } from "./metadata/edit-lists.js";
import { withoutMetadata } from "./metadata/removal.js";
import { preparePicture, thumbOf } from "./picture.js";
import { renamed, visualTypeOf } from "./visual-type.js";
import { startWorker } from "./workers.js";

export { longSideOf, thumbOf } from "./picture.js";

/** @import { PreparedFile } from "../rookery.js" */

/** Begin of a file that shows whether a picture is animated, in bytes. */
const HEAD = 4_096;
/** Time to show a picture of a video, in milliseconds. */
const VIDEO_WAIT = 10_000;

/** End of the work on the last picture. A decoded photo takes up to 200 MB, so pictures take turns. @type {Promise<unknown>} */
let last = Promise.resolve();

/** @template T @param {() => Promise<T>} work */
function inTurn(work) {
  const result = last.then(work);
  last = Promise.allSettled([result]).then(() => {});
  return result;
}

/**
 * @param {Blob} file
 * @param {{ best?: boolean, mayDecode?: () => Promise<boolean> }} [options] `mayDecode` is called when it is a picture's turn.
 * @returns {Promise<PreparedFile>}
 */
export async function prepareFile(file, { best, mayDecode = async () => true } = {}) {
  const name = /** @type {File} */ (file).name || undefined;
  const type = visualTypeOf(file);
  if (!type) return { file, ...(name && { name }) };
  const readHead = async () => String.fromCharCode(...new Uint8Array(await file.slice(0, HEAD).arrayBuffer()));
  /** @type {Partial<PreparedFile>} */
  let found = {};
  try {
    if (type.startsWith("video/")) found = await describeVideo(file);
    else
      found = await inTurn(async () => ((await mayDecode()) ? shrink(file, isAnimated(await readHead()), best) : {}));
  } catch {
    // The browser cannot show this format, such as HEIC. Others may be able to.
  }
  const clean = found.file ?? (await withoutMetadata(file));
  const content = clean ?? file;
  // Some programs give a HEIC file the name of a JPEG.
  const newType = found.file?.type ?? (/^.{4}ftyphei[cx]/s.test(await readHead()) ? "image/heic" : type);
  return {
    ...found,
    file: content.type === newType ? content : new Blob([content], { type: newType }),
    ...(name && { name: found.file || newType !== type ? renamed(name, newType) : name }),
    ...(!clean && { mayHaveLocation: true }),
    ...(type.startsWith("video/") && (await hasCutPart(content)) && { hasCutPart: true }),
  };
}

/** Prepares a picture in a worker, whose end frees the decoded pixels at once. @type {typeof preparePicture} */
async function shrink(picture, moves, best) {
  // An extension can guard the canvases of the page alone. Its user gets the same result as with any other guard.
  const worker = (await isCanvasTrue()) && startPictureWorker();
  if (!worker) return preparePicture(picture, moves, best);
  /** @type {Awaited<ReturnType<typeof preparePicture>> | undefined} */
  const found = await new Promise((resolve) => {
    worker.onmessage = ({ data }) => resolve(data);
    worker.onerror = worker.onmessageerror = () => resolve(undefined);
    worker.postMessage({ picture, moves, best });
  }).finally(() => worker.terminate());
  return found?.thumb ? found : preparePicture(picture, moves, best);
}

function startPictureWorker() {
  try {
    return startWorker(new URL("picture-worker.js", import.meta.url));
  } catch {
    // Some bundlers leave no address of this module. The caller then works in this thread.
    return undefined;
  }
}

/** Whether a picture moves. Its frames would be lost. @param {string} head */
function isAnimated(head) {
  if (head.startsWith("GIF8")) return true;
  // WebP has a flag in its first part. PNG has a part `acTL` before the first picture.
  if (head.startsWith("VP8X", 12)) return (head.charCodeAt(20) & 2) > 0;
  return head.startsWith("\x89PNG") && head.split("IDAT")[0].includes("acTL");
}

/** Returns size, length and thumbnail of a video. @param {Blob} file */
async function describeVideo(file) {
  const url = blobUrl(file);
  const video = document.createElement("video");
  try {
    Object.assign(video, { muted: true, playsInline: true, preload: "auto", src: url });
    // Without this call, iOS loads no picture.
    video.load();
    await mediaEvent(video, "loadedmetadata", VIDEO_WAIT);
    const { videoWidth: width, videoHeight: height, duration } = video;
    const ms = Number.isFinite(duration) ? Math.round(duration * 1_000) : undefined;
    const found = { ...(width && { w: width, h: height }), ...(ms && { ms }) };
    if (!width) return found;
    // Many videos begin with a black picture.
    if (ms) video.currentTime = Math.min(1, duration / 3);
    const thumb = await mediaEvent(video, ms ? "seeked" : "loadeddata", VIDEO_WAIT).then(
      () => thumbOf({ width, height, draw: (context, w, h) => context.drawImage(video, 0, 0, w, h) }),
      (error) => void console.info("rookery: cannot get a picture of a video:", error),
    );
    return { ...found, thumb };
  } finally {
    video.removeAttribute("src");
    video.load();
    URL.revokeObjectURL(url);
  }
}
