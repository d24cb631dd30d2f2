// ZIP reader: lists the files of an archive and unpacks single ones, with zip.js. Adds limits, and texts for the user.

import * as zip from "@zip.js/zip.js/lib/zip-core-custom.js";
import { step } from "../../e2ee/event-loop-yield.js";
import { t } from "../i18n/translation.js";

/**
 * File in an archive.
 *
 * @typedef {object} ZipEntry
 * @property {string} name Path with `/`. Only a name: nothing is ever written there.
 * @property {number} size Bytes after unpacking, as the archive claims. Unpacking fails if there are more.
 * @property {number} directory Offset of the central directory.
 * @property {number} start Offset of the file's record in it. The whole entry of zip.js would need up to 8 KB of memory.
 * @property {number} end End of this record.
 */

/** Problem of a file that the user has chosen. The text names cause and remedy. */
export class ArchiveError extends Error {}

/** Most files and folders. */
const ENTRIES_MAX = 200_000;
/** Record of the central directory without its name, extra field and comment, in bytes. */
const RECORD_SIZE = 46;
/** Largest central directory, in bytes. */
const DIRECTORY_MAX = 64 * 1_048_576;
/** Archives whose files are together larger than this must not shrink them to less than a hundredth. */
const BOMB_SIZE = 256 * 1_048_576;
const BOMB_RATIO = 100;
/** Compression methods that browsers can read. */
const STORED = 0;
const DEFLATED = 8;

/** @type {zip.ZipReaderConstructorOptions} */
const OPTIONS = {
  // The content security policy of the page forbids the workers of zip.js.
  useWebWorkers: false,
  checkCrc32: true,
  // The strict modes protect programs that write the files to a disk. They refuse names such as `/chat.txt`.
  strictness: "tolerant",
};

const DAMAGED = t("This ZIP file is damaged or incomplete. Copy or download it again, or export the chat again.");
const LOCKED = t("This ZIP file needs a password. Unpack it with its password, and choose the files in it.");
const SPLIT = t(
  "This is one part of a ZIP file in several parts. Unpack all parts together, and choose the files in them.",
);
const TOO_MANY = t(
  "This ZIP file contains more than {limit, number} files. Unpack it, and choose only the files of the chat.",
  { limit: ENTRIES_MAX },
);
const BOMB = t("This ZIP file claims to contain far more than it can. It is damaged or harmful, so it was not opened.");

/** Reader that refuses large reads. zip.js reads the central directory in one piece, whatever size the archive claims. */
class BoundedReader extends zip.BlobReader {
  /** @override @param {number} offset @param {number} length */
  async readUint8Array(offset, length) {
    if (Math.min(length, this.size - offset) > DIRECTORY_MAX) throw new ArchiveError(TOO_MANY);
    return super.readUint8Array(offset, length);
  }
}

/** Reader whose central directory has only the record of one file. zip.js cannot otherwise skip the records before it. */
class EntryReader extends zip.BlobReader {
  #entry;

  /** @param {Blob} blob @param {ZipEntry} entry */
  constructor(blob, entry) {
    super(blob);
    this.#entry = entry;
  }

  /** @override @param {number} offset @param {number} length */
  readUint8Array(offset, length) {
    const { directory, start, end } = this.#entry;
    // The search for the end of the archive can begin at the same offset.
    const isDirectory = offset === directory && offset + length < this.size;
    return isDirectory
      ? super.readUint8Array(directory + start, Math.min(length, end - start))
      : super.readUint8Array(offset, length);
  }
}

/**
 * Lists the files of an archive, without folders.
 *
 * @param {Blob} blob
 * @returns {Promise<ZipEntry[]>}
 */
export async function listZip(blob) {
  /** @type {ZipEntry[]} */
  const entries = [];
  const reader = new zip.ZipReader(new BoundedReader(blob), OPTIONS);
  let [count, packed, end] = [0, 0, 0];
  try {
    for await (const file of reader.getEntriesGenerator()) {
      if (++count > ENTRIES_MAX) throw new ArchiveError(TOO_MANY);
      await step();
      const name = file.filename.replaceAll("\\", "/").normalize("NFC");
      const start = end;
      end += RECORD_SIZE + file.rawFilename.length + file.rawExtraField.length + file.rawComment.length;
      if (file.directory || name.endsWith("/")) continue;
      packed += file.compressedSize;
      entries.push({ name, size: file.uncompressedSize, directory: reader.directoryOffset ?? 0, start, end });
    }
  } catch (error) {
    throw error instanceof ArchiveError ? error : new ArchiveError(await reasonOf(error, blob), { cause: error });
  }
  const total = entries.reduce((sum, { size }) => sum + size, 0);
  if (packed > blob.size || (total > BOMB_SIZE && total > BOMB_RATIO * blob.size)) throw new ArchiveError(BOMB);
  return entries;
}

/** Reason why zip.js cannot list a file. @param {unknown} error @param {Blob} blob */
async function reasonOf(error, blob) {
  const { message } = /** @type {Error} */ (error);
  if (message === zip.ERR_SPLIT_ZIP_FILE) return SPLIT;
  if (message === zip.ERR_ENCRYPTED_CENTRAL_DIRECTORY) return LOCKED;
  if (!blob.size) return t("This file is empty. Export the chat again.");
  const head = String.fromCharCode(...new Uint8Array(await blob.slice(0, 8).arrayBuffer()));
  if (head.startsWith("PK")) return DAMAGED;
  if (["Rar!", "7z", "\x1f\x8b", "BZh", "\xfd7zXZ"].some((start) => head.startsWith(start))) {
    return t("This archive is not a ZIP file. Unpack it, and choose the files in it.");
  }
  return t("This is not an exported chat. Choose a ZIP file, or the text file of an export.");
}

/**
 * Unpacks a file, and checks its size and its checksum.
 *
 * @param {Blob} blob The archive.
 * @param {ZipEntry} entry
 * @param {{ signal?: AbortSignal }} [options]
 * @returns {Promise<Blob>}
 */
export async function unzip(blob, entry, { signal } = {}) {
  const { name, size } = entry;
  const file = await fileOf(blob, entry);
  if (file.encrypted) throw new ArchiveError(LOCKED);
  if (file.compressionMethod !== STORED && file.compressionMethod !== DEFLATED) {
    throw new ArchiveError(
      t("“{file}” is compressed in a way that browsers cannot read. Unpack the ZIP file, and choose the files in it.", {
        file: name.split("/").pop(),
      }),
    );
  }
  try {
    if (file.compressionMethod === DEFLATED) return await file.getData(new zip.BlobWriter(), { signal });
    // A video needs no copy: after the check, it is a part of the archive.
    await file.getData(new WritableStream(), { signal });
    const start = /** @type {number} */ (file.localDirectory?.dataOffset);
    return blob.slice(start, start + size);
  } catch (error) {
    signal?.throwIfAborted();
    throw new ArchiveError(DAMAGED, { cause: error });
  }
}

/** Returns the entry of zip.js for a listed file. @param {Blob} blob @param {ZipEntry} entry @returns {Promise<zip.FileEntry>} */
async function fileOf(blob, entry) {
  try {
    for await (const file of new zip.ZipReader(new EntryReader(blob, entry), OPTIONS).getEntriesGenerator()) {
      if (!file.directory) return file;
    }
  } catch (error) {
    throw new ArchiveError(DAMAGED, { cause: error });
  }
  throw new ArchiveError(DAMAGED);
}
