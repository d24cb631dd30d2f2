// Compression of files before their encryption.

import { Refusal } from "../network/http.js";

/** Part of the size that must remain at most. */
const WORTH = 0.9;
/** Begin of a file that shows whether compression is worth it, in bytes. */
const SAMPLE = 2 ** 20;
/** Types that are compressed already. */
const PACKED =
  /^(image\/(?!svg|bmp|x-ms-bmp|tiff)|video\/|audio\/(?!.*wav)|application\/(.*zip|x-7z|x-rar|vnd\.rar|vnd\.openxml|vnd\.oasis))/;
/** Largest unpacked file. A small file can be made to unpack to any size. */
const UNPACKED_MAX = 2 ** 32;

/** @param {Blob} content */
export const gzip = (content) => new Response(content.stream().pipeThrough(new CompressionStream("gzip"))).blob();

/** Returns the compressed content, if that saves a tenth. @param {Blob} content @param {string} type */
export async function pack(content, type) {
  const sample = content.slice(0, SAMPLE);
  if (PACKED.test(type) || (await gzip(sample)).size > sample.size * WORTH) return;
  const packed = await gzip(content);
  return packed.size <= content.size * WORTH ? packed : undefined;
}

/** @param {Blob} packed @param {number} [sizeMax] In bytes. */
export async function unpack(packed, sizeMax = Infinity) {
  let size = 0;
  /** @type {Refusal | undefined} */
  let refusal;
  const limit = new TransformStream({
    transform(part, controller) {
      size += part.length;
      if (size <= Math.min(sizeMax, UNPACKED_MAX)) return controller.enqueue(part);
      const message = "the file is too large after unpacking";
      refusal = new Refusal({ code: "too_large", reasonCode: "unpacked_too_large", message });
      throw refusal;
    },
  });
  const content = packed.stream().pipeThrough(new DecompressionStream("gzip")).pipeThrough(limit);
  // Chromium replaces the error of a stream with its own.
  return new Response(content).blob().catch((error) => Promise.reject(refusal ?? error));
}
