// Files of an archive: their types, and names that are safe on every system.

/** Types by the end of the name. Exports of WhatsApp have no other information. */
const TYPES = /** @type {Record<string, string>} */ ({
  aac: "audio/aac",
  amr: "audio/amr",
  avi: "video/x-msvideo",
  bmp: "image/bmp",
  csv: "text/csv",
  doc: "application/msword",
  gif: "image/gif",
  heic: "image/heic",
  jpeg: "image/jpeg",
  jpg: "image/jpeg",
  m4a: "audio/mp4",
  mkv: "video/x-matroska",
  mov: "video/quicktime",
  mp3: "audio/mpeg",
  mp4: "video/mp4",
  oga: "audio/ogg",
  ogg: "audio/ogg",
  opus: "audio/ogg",
  pdf: "application/pdf",
  png: "image/png",
  svg: "image/svg+xml",
  txt: "text/plain",
  vcf: "text/vcard",
  wav: "audio/wav",
  weba: "audio/webm",
  webm: "video/webm",
  webp: "image/webp",
  zip: "application/zip",
  "3gp": "video/3gpp",
});
/** Names that Windows reserves for devices. */
const RESERVED = /^(con|prn|aux|nul|com\d|lpt\d)(\.|$)/i;
/** Files that a browser would run when the reader of an export opens them. */
const ACTIVE = /\.(html?|xht(ml)?|shtml|svgz?|xml|xslt?|mht(ml)?|hta|js|mjs)$/i;
/** Longest name in bytes: systems allow 255, and a number may follow. */
const NAME_MAX = 120;

/** @param {string} name */
export function typeOf(name) {
  return TYPES[name.slice(name.lastIndexOf(".") + 1).toLowerCase()] ?? "application/octet-stream";
}

/** End of the name for a type, with its dot. Empty for an unknown type. @param {string} type */
function endingOf(type) {
  const plain = type.replace(/;.*/, "").trim().toLowerCase();
  const found = Object.keys(TYPES).find((ending) => TYPES[ending] === plain);
  return found ? `.${found === "jpeg" ? "jpg" : found}` : "";
}

/** Gives each file a name of its own that every system can write. */
export class SafeNames {
  /** Names in small letters: some systems do not tell `A` from `a`. @type {Set<string>} */
  #used = new Set();

  /**
   * @param {string} wanted
   * @param {string} [type] Decides the end of a name that has none.
   */
  next(wanted, type = "") {
    // Characters with a meaning in paths, and invisible ones: the end of `gpj.exe` could look like its start.
    let name = wanted
      .normalize("NFC")
      .replace(/[\p{Cc}\p{Cf}\p{Co}\p{Cn}\p{Cs}]/gu, "")
      .replace(/[<>:"/\\|?*%#]+/g, "_")
      .replace(/^[.\s]+|[.\s]+$/g, "");
    if (RESERVED.test(name)) name = `_${name}`;
    const dot = name.lastIndexOf(".");
    const hasEnding = dot > 0 && name.length - dot <= 10;
    const ending = hasEnding ? name.slice(dot) : endingOf(type);
    const stem = shortened(hasEnding ? name.slice(0, dot) : name) || "file";
    for (let number = 1; ; number++) {
      const result = `${stem}${number > 1 ? ` (${number})` : ""}${ending}${ACTIVE.test(ending) ? ".txt" : ""}`;
      if (this.#used.has(result.toLowerCase())) continue;
      this.#used.add(result.toLowerCase());
      return result;
    }
  }
}

/** @param {string} text */
function shortened(text) {
  const size = (/** @type {string[]} */ letters) => new TextEncoder().encode(letters.join("")).length;
  const letters = [...text];
  while (size(letters) > NAME_MAX) letters.length = Math.floor(letters.length * 0.9);
  return letters.join("").trim();
}
