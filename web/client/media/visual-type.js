// Visual type: the media types and file names of photos and videos.

/** Types by extension. A browser gives no type to a format that its system does not know. */
const TYPES = new Map([
  ...["heic", "heif", "avif", "webp", "dng", "jpeg", "png", "gif", "tiff"].map(
    (end) => /** @type {[string, string]} */ ([end, `image/${end}`]),
  ),
  ...["arw", "cr2", "cr3", "nef", "orf", "raf", "rw2"].map(
    (end) => /** @type {[string, string]} */ ([end, "image/x-raw"]),
  ),
  ["hif", "image/heif"],
  ["tif", "image/tiff"],
  ["jpg", "image/jpeg"],
  ["webm", "video/webm"],
  ["m4v", "video/mp4"],
  ["mp4", "video/mp4"],
  ["mov", "video/quicktime"],
  ["mkv", "video/x-matroska"],
  ["3gp", "video/3gpp"],
  ["mts", "video/mp2t"],
  ["m2ts", "video/mp2t"],
  ["avi", "video/x-msvideo"],
]);

/** Returns the media type of a photo or video. Undefined for other files. @param {{ type: string, name?: string }} file */
export function visualTypeOf({ type, name = "" }) {
  if (/^(image\/(?!svg)|video\/)/.test(type)) return type;
  const isUnknown = !type || type === "application/octet-stream";
  return isUnknown ? TYPES.get(/\.(\w+)$/.exec(name)?.[1].toLowerCase() ?? "") : undefined;
}

/** Returns a name with the extension of another media type. @param {string} name @param {string} type */
export const renamed = (name, type) => name.replace(/(\.\w+)?$/, `.${type.split("/")[1].replace("jpeg", "jpg")}`);
