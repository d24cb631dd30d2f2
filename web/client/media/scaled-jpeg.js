// Scaled JPEG: decodes a photo at a part of its size, which saves most of the time and memory.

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
  const decoder = new ImageDecoder({ data: photo.stream(), type: photo.type, desiredWidth: side, desiredHeight: side });
  try {
    const { image } = await decoder.decode();
    // Chromium keeps the pixels of a frame that a worker has drawn, even after the end of that worker.
    return await createImageBitmap(image).finally(() => image.close());
  } catch {
    // The type can be wrong. The caller's decoder reads it from the content.
    return undefined;
  } finally {
    decoder.close();
  }
}
