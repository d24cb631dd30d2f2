// Photo preview: a small picture of a photo that is not shrunk yet. A decoded photo of 12 megapixels takes 48 MB.

import { blobUrl, decodeScaled } from "../../client/internal.js";
import { el } from "../ui/element.js";

/** Start of a JPEG that has its header, in bytes. A picture element keeps all bytes that it is given in memory. */
const HEAD = 2 ** 18;

/** End of the last decoding. Photos take turns. @type {Promise<unknown>} */
let last = Promise.resolve();

/** Returns the upright size of a photo from its header. Undefined if the browser cannot show it. @param {Blob} photo */
export async function sizeOfPhoto(photo) {
  const isLongJpeg = photo.type === "image/jpeg" && photo.size > HEAD;
  return (isLongJpeg && (await naturalSizeOf(photo.slice(0, HEAD, photo.type)))) || naturalSizeOf(photo);
}

/** @param {Blob} photo */
async function naturalSizeOf(photo) {
  const src = blobUrl(photo);
  const picture = el("img", { src });
  await new Promise((resolve) => (picture.onload = picture.onerror = resolve));
  const { naturalWidth: w, naturalHeight: h } = picture;
  picture.removeAttribute("src");
  URL.revokeObjectURL(src);
  return w && h ? { w, h } : undefined;
}

/**
 * Draws a photo with at most `side` × `side` pixels. The canvas is never read, so a guard against fingerprinting does not spoil it.
 * Undefined if the browser cannot show the photo, or after `signal`.
 *
 * @param {Blob} photo @param {number} side @param {AbortSignal} signal
 */
export function previewOf(photo, side, signal) {
  const preview = last
    .then(() => (signal.aborted ? undefined : draw(photo, side)))
    .catch((error) => void console.info("cannot show a photo:", error));
  last = preview.then(() => {});
  return preview;
}

/** @param {Blob} photo @param {number} side */
async function draw(photo, side) {
  const source = (await decodeScaled(photo, side)) ?? (await createImageBitmap(photo));
  try {
    const { width: w, height: h } = source;
    const scale = Math.min(1, side / Math.sqrt(w * h));
    const canvas = el("canvas", { width: Math.ceil(w * scale), height: Math.ceil(h * scale) });
    const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
    context.imageSmoothingQuality = "high";
    context.drawImage(source, 0, 0, canvas.width, canvas.height);
    // A canvas can postpone its drawing until it is shown, and would keep the whole source until then.
    (await createImageBitmap(canvas, 0, 0, 1, 1)).close();
    return canvas;
  } finally {
    source.close();
  }
}
