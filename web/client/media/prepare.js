// Prepare: pictures and videos before they are sent. Needs a browser.

import { toBase64url } from "../model/file.js";
import { AREA_MAX, SIDE_MAX, drawPicture } from "./canvas.js";
import { mediaEvent } from "./media-event.js";
import { hasCutPart } from "./metadata/edit-lists.js";
import { withoutMetadata } from "./metadata/removal.js";
import { renamed, visualTypeOf } from "./visual-type.js";

/** @import { PreparedFile } from "../rookery.js" */

/** Longest side of a picture, in pixels. */
const SIDE = 1_600;
const BEST_SIDE = 2_560;
/** Short side of a long picture, such as a screenshot or a panorama. */
const SHORT_SIDE = 1_080;
const BEST_SHORT_SIDE = 1_600;
const QUALITY = 0.82;
/** Longest side of a thumbnail. */
const THUMB_SIDE = 256;
const THUMB_MAX = 8_192;
/** Begin of a file that shows whether a picture is animated, in bytes. */
const HEAD = 4_096;
/** Time to show a picture of a video, in milliseconds. */
const VIDEO_WAIT = 10_000;

/** @typedef {{ width: number, height: number, draw(context: OffscreenCanvasRenderingContext2D, w: number, h: number): void }} Source */

/** End of the work on the last picture. A decoded photo takes up to 200 MB, so pictures take turns. @type {Promise<unknown>} */
let last = Promise.resolve();

/** @template T @param {() => Promise<T>} work */
function inTurn(work) {
  const result = last.then(work);
  last = Promise.allSettled([result]).then(() => {});
  return result;
}

/** @param {Blob} file @param {{ best?: boolean }} [options] @returns {Promise<PreparedFile>} */
export async function prepareFile(file, { best } = {}) {
  const name = /** @type {File} */ (file).name || undefined;
  const type = visualTypeOf(file);
  if (!type) return { file, ...(name && { name }) };
  const head = String.fromCharCode(...new Uint8Array(await file.slice(0, HEAD).arrayBuffer()));
  /** @type {Partial<PreparedFile>} */
  let found = {};
  try {
    if (type.startsWith("video/")) found = await describeVideo(file);
    else found = await inTurn(() => preparePicture(file, isAnimated(head), best));
  } catch {
    // The browser cannot show this format, such as HEIC. Others may be able to.
  }
  const clean = found.file ?? (await withoutMetadata(file));
  const content = clean ?? file;
  // Some programs give a HEIC file the name of a JPEG.
  const newType = found.file?.type ?? (/^.{4}ftyphei[cx]/s.test(head) ? "image/heic" : type);
  return {
    ...found,
    file: content.type === newType ? content : new Blob([content], { type: newType }),
    ...(name && { name: found.file || newType !== type ? renamed(name, newType) : name }),
    ...(!clean && { mayHaveLocation: true }),
    ...(type.startsWith("video/") && (await hasCutPart(content)) && { hasCutPart: true }),
  };
}

/** Returns size and thumbnail, and a new file for a still picture. @param {Blob} picture @param {boolean} moves @param {boolean} [best] */
async function preparePicture(picture, moves, best) {
  const bitmap = await createImageBitmap(picture);
  const { width, height } = bitmap;
  /** @type {Source} */
  const source = { width, height, draw: (context, w, h) => context.drawImage(bitmap, 0, 0, w, h) };
  try {
    const thumb = await thumbOf(source);
    const side = longSideOf(source, best);
    const file = moves ? undefined : await encode(source, side, QUALITY);
    return file ? { file, ...sizeWithin(source, side), thumb } : { w: width, h: height, thumb };
  } finally {
    bitmap.close();
  }
}

/** Returns the limit for the long side of a picture. @param {{ width: number, height: number }} picture @param {boolean} [best] */
export function longSideOf({ width, height }, best) {
  const ratio = Math.max(width, height) / Math.min(width, height);
  if (ratio < 2) return best ? BEST_SIDE : SIDE;
  return Math.round(Math.min((best ? BEST_SHORT_SIDE : SHORT_SIDE) * ratio, Math.sqrt(AREA_MAX * ratio), SIDE_MAX));
}

/** @param {Source} source @param {number} side */
function sizeWithin({ width, height }, side) {
  const scale = Math.min(1, side / Math.max(width, height));
  return { w: Math.max(1, Math.round(width * scale)), h: Math.max(1, Math.round(height * scale)) };
}

/**
 * Returns the picture alone: without the place, the time and the camera. Undefined if the browser cannot write it.
 *
 * @param {Source} source @param {number} side @param {number} quality
 */
function encode(source, side, quality) {
  const { w, h } = sizeWithin(source, side);
  return drawPicture({ w, h, quality }, (context) => source.draw(context, w, h)).catch((error) => {
    console.info("rookery: cannot encode a picture:", error);
    return undefined;
  });
}

/** @param {Source} source @param {number} [sideMax] */
export async function thumbOf(source, sideMax = THUMB_SIDE) {
  for (let side = sideMax, quality = 0.6; side >= 16; side = Math.floor(side / 1.4), quality = 0.4) {
    const thumb = await encode(source, side, quality);
    if (!thumb) return undefined;
    if (thumb.size <= THUMB_MAX) return toBase64url(new Uint8Array(await thumb.arrayBuffer()));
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
  const url = URL.createObjectURL(file);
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
