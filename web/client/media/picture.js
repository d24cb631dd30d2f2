// Picture: the smaller file and the thumbnail of a picture. Runs in a worker, or in the page.

import { toBase64url } from "../model/file.js";
import { AREA_MAX, SIDE_MAX, drawPicture, isCanvasTrue } from "./canvas.js";
import { decodeScaled } from "./scaled-jpeg.js";

/** Longest side of a picture, in pixels. */
const SIDE = 1_600;
const BEST_SIDE = 2_560;
/** Short side of a long picture, such as a screenshot or a panorama. */
const SHORT_SIDE = 1_080;
const BEST_SHORT_SIDE = 1_600;
const QUALITY = 0.82;
/** A JPEG is decoded in steps of an eighth of its size. With this factor on the wanted side, such a step is large enough. */
const DECODING_MARGIN = 1.5;
/** Longest side of a thumbnail. */
const THUMB_SIDE = 256;
const THUMB_MAX = 8_192;

/** @typedef {{ width: number, height: number, draw(context: OffscreenCanvasRenderingContext2D, w: number, h: number): void }} Source */

/** Returns size and thumbnail, and a new file for a still picture. @param {Blob} picture @param {boolean} moves @param {boolean} [best] */
export async function preparePicture(picture, moves, best) {
  const bitmap = await decode(picture, best);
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

/** Decodes a picture with at least the pixels that are sent. @param {Blob} picture @param {boolean} [best] */
async function decode(picture, best) {
  // With a guarded canvas, the photo is sent in its full size.
  if (!(await isCanvasTrue())) return createImageBitmap(picture);
  const scaled = await decodeScaled(picture, DECODING_MARGIN * (best ? BEST_SIDE : SIDE));
  if (scaled && Math.max(scaled.width, scaled.height) >= longSideOf(scaled, best)) return scaled;
  scaled?.close();
  return createImageBitmap(picture);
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
