// Compressed video: a prepared video that is converted before it is sent, and not during its upload.

import { hasCutPart, renamed } from "../../client/internal.js";

/** @import { CompressVideo, PreparedFile } from "../../client/rookery.js" */

/**
 * Returns the video as it is if the conversion fails.
 *
 * @param {PreparedFile} prepared @param {Parameters<CompressVideo>[1]} options @returns {Promise<PreparedFile>}
 */
export async function compressedVideo(prepared, options) {
  const video = await import("./video-compression.js").then(
    ({ compressVideo }) => compressVideo(prepared.file, options),
    (error) => console.warn("cannot load the video compression:", error),
  );
  if (!video) return prepared;
  const name = prepared.name && renamed(prepared.name, video.file.type);
  // Copied frames need those before them, back to a key frame.
  return { ...prepared, ...video, name, hasCutPart: await hasCutPart(video.file) };
}
