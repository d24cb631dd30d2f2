// Prepare: pictures and videos before they are sent. Needs a browser.

import { toBase64url } from "./file.js";

/** @import { PreparedFile } from "../rookery.js" */

/** Longest side of a picture, in pixels. */
const SIDE = 1_600;
const BEST_SIDE = 2_560;
const QUALITY = 0.82;
/** Longest side of a thumbnail. */
const THUMB_SIDE = 256;
const THUMB_MAX = 8_192;
/** Begin of a file that shows whether a picture is animated, in bytes. */
const HEAD = 4_096;
/** Time to show a picture of a video, in milliseconds. */
const VIDEO_WAIT = 10_000;

/** @typedef {{ width: number, height: number, draw(context: OffscreenCanvasRenderingContext2D, w: number, h: number): void }} Source */

/** @param {Blob} file @param {{ best?: boolean }} [options] @returns {Promise<PreparedFile>} */
export async function prepareFile(file, { best } = {}) {
  const name = /** @type {File} */ (file).name || undefined;
  const plain = { file, ...(name && { name }) };
  try {
    if (file.type.startsWith("video/")) return { ...plain, ...(await describeVideo(file)) };
    if (!/^image\/(?!svg)/.test(file.type)) return plain;
    const bitmap = await createImageBitmap(file);
    /** @type {Source} */
    const source = {
      width: bitmap.width,
      height: bitmap.height,
      draw: (context, w, h) => context.drawImage(bitmap, 0, 0, w, h),
    };
    try {
      const { width: w, height: h } = source;
      if (await isAnimated(file)) return { ...plain, w, h, thumb: await thumbOf(source) };
      const side = best ? BEST_SIDE : SIDE;
      const picture = await encode(source, side, QUALITY);
      const type = picture.type.slice(6);
      return {
        file: picture,
        ...sizeWithin(source, side),
        thumb: await thumbOf(source),
        ...(name && { name: name.replace(/(\.\w+)?$/, `.${type === "jpeg" ? "jpg" : type}`) }),
      };
    } finally {
      bitmap.close();
    }
  } catch {
    // The browser cannot show this format, such as HEIC. Others may be able to.
    return plain;
  }
}

/** @param {Source} source @param {number} side */
function sizeWithin({ width, height }, side) {
  const scale = Math.min(1, side / Math.max(width, height));
  return { w: Math.max(1, Math.round(width * scale)), h: Math.max(1, Math.round(height * scale)) };
}

/** Returns the picture alone: without the place, the time and the camera. @param {Source} source @param {number} side @param {number} quality */
async function encode(source, side, quality) {
  const { w, h } = sizeWithin(source, side);
  const canvas = new OffscreenCanvas(w, h);
  const context = /** @type {OffscreenCanvasRenderingContext2D} */ (canvas.getContext("2d"));
  context.imageSmoothingQuality = "high";
  source.draw(context, w, h);
  const picture = await canvas.convertToBlob({ type: "image/webp", quality });
  if (picture.type === "image/webp") return picture;
  // Safari writes no WebP, and JPEG has no transparent parts.
  context.globalCompositeOperation = "destination-over";
  context.fillStyle = "white";
  context.fillRect(0, 0, w, h);
  return canvas.convertToBlob({ type: "image/jpeg", quality });
}

/** @param {Source} source */
async function thumbOf(source) {
  for (let side = THUMB_SIDE, quality = 0.6; side >= 16; side = Math.floor(side / 1.4), quality = 0.4) {
    const thumb = await encode(source, side, quality);
    if (thumb.size <= THUMB_MAX) return toBase64url(new Uint8Array(await thumb.arrayBuffer()));
  }
}

/** Whether a picture moves. Its frames would be lost. @param {Blob} file */
async function isAnimated(file) {
  if (file.type === "image/gif") return true;
  const head = String.fromCharCode(...new Uint8Array(await file.slice(0, HEAD).arrayBuffer()));
  // WebP has a flag in its first part. PNG has a part `acTL` before the first picture.
  if (head.startsWith("VP8X", 12)) return (head.charCodeAt(20) & 2) > 0;
  return head.startsWith("\x89PNG") && head.split("IDAT")[0].includes("acTL");
}

/** Returns size, length and thumbnail of a video. @param {Blob} file */
async function describeVideo(file) {
  const url = URL.createObjectURL(file);
  const video = document.createElement("video");
  const waitFor = (/** @type {string} */ event) =>
    new Promise((resolve, reject) => {
      video.addEventListener(event, resolve, { once: true });
      video.addEventListener("error", reject, { once: true });
      setTimeout(reject, VIDEO_WAIT);
    });
  try {
    video.muted = true;
    video.preload = "auto";
    video.src = url;
    await waitFor("loadeddata");
    const { videoWidth: width, videoHeight: height, duration } = video;
    const ms = Number.isFinite(duration) ? Math.round(duration * 1_000) : undefined;
    const found = { ...(width && { w: width, h: height }), ...(ms && { ms }) };
    if (!width) return found;
    // Many videos begin with a black picture.
    if (ms) {
      const seeked = waitFor("seeked");
      video.currentTime = Math.min(1, duration / 3);
      await seeked;
    }
    const thumb = await thumbOf({ width, height, draw: (context, w, h) => context.drawImage(video, 0, 0, w, h) });
    return { ...found, thumb };
  } finally {
    video.removeAttribute("src");
    video.load();
    URL.revokeObjectURL(url);
  }
}
