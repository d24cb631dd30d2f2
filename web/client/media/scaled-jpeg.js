// Scaled JPEG: decodes a photo at a part of its size, which saves most of the time and memory.

import { Reader } from "./metadata/edits.js";
import { jpegSize } from "./metadata/jpeg.js";

/** Largest difference between the proportions of a photo and of its bitmap. Decoders round each side. */
const DISTORTION_MAX = 0.02;

/**
 * Returns an upright bitmap with at most `side` × `side` pixels, but no less than an eighth of each side of the photo.
 * Undefined for other formats, and in a browser without such a decoder. The caller closes the bitmap.
 *
 * @param {Blob} photo @param {number} side
 */
export async function decodeScaled(photo, side) {
  // A frame without `rotation` may ignore the orientation of the photo.
  if (photo.type !== "image/jpeg" || !globalThis.ImageDecoder || !("rotation" in VideoFrame.prototype))
    return undefined;
  try {
    const { width, height } = await jpegSize(new Reader(photo));
    // Chromium takes the wanted size as a limit on the area. Firefox decodes to exactly that size.
    const scale = Math.min(1, side / Math.sqrt(width * height));
    const bitmap = await decode(photo, Math.ceil(width * scale), Math.ceil(height * scale));
    if (Math.abs((bitmap.width * height) / (bitmap.height * width) - 1) <= DISTORTION_MAX) return bitmap;
    bitmap.close();
  } catch {
    // The type can be wrong. The caller's decoder reads it from the content.
  }
  return undefined;
}

/** @param {Blob} photo @param {number} desiredWidth @param {number} desiredHeight */
async function decode(photo, desiredWidth, desiredHeight) {
  const decoder = new ImageDecoder({ data: photo.stream(), type: photo.type, desiredWidth, desiredHeight });
  try {
    const { image } = await decoder.decode();
    // Chromium keeps the pixels of a frame that a worker has drawn, even after the end of that worker.
    return await createImageBitmap(image).finally(() => image.close());
  } finally {
    decoder.close();
  }
}
