// Lossless file: a photo or video that loses its location without being encoded again.

import { isPhotoOrVideo, withoutMetadata } from "../../client/internal.js";

/**
 * Returns a photo or video without its metadata, or else unchanged with `mayHaveLocation`. Undefined for other files.
 *
 * @param {File} file @returns {Promise<{ file: File, mayHaveLocation?: true } | undefined>}
 */
export async function withoutLocation(file) {
  if (!(await isPhotoOrVideo(file))) return undefined;
  const clean = await withoutMetadata(file);
  return clean ? { file: new File([clean], file.name, { type: file.type }) } : { file, mayHaveLocation: true };
}
