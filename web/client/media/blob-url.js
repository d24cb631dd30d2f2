// Blob URL: the only place that gives a file an address.
//
// Such an address has the origin of the page. In a tab of its own, an HTML, SVG or XML file could run a script there and read the
// keys. The sender chooses a file's type, so the browser gets only types from a closed list.

/** Subtypes of pictures, sounds and videos that cannot contain a script. */
const SUBTYPES = {
  image: "avif bmp gif heic heif jpeg png tiff webp",
  audio: "3gpp aac aiff amr flac mp3 mp4 mpeg ogg opus wav webm x-aiff x-flac x-m4a x-wav",
  video: "3gpp mp2t mp4 mpeg ogg quicktime webm x-m4v x-matroska x-msvideo",
};
const SAFE_TYPES = new Set(
  Object.entries(SUBTYPES).flatMap(([kind, names]) => names.split(" ").map((name) => `${kind}/${name}`)),
);

/** Returns the listed type without its parameters, or else the type that browsers only save. @param {{ type: string }} file */
export function safeTypeOf({ type }) {
  const plain = type.split(";")[0].trim().toLowerCase();
  return SAFE_TYPES.has(plain) ? plain : "application/octet-stream";
}

/**
 * Returns an address that shows or saves a file, but never runs it. `URL.revokeObjectURL` frees it.
 *
 * @param {Blob} content
 * @param {{ asPdf?: boolean }} [options] `asPdf` is only for browsers whose PDF viewer has an origin of its own.
 */
export function blobUrl(content, { asPdf } = {}) {
  return URL.createObjectURL(new Blob([content], { type: asPdf ? "application/pdf" : safeTypeOf(content) }));
}
