// Target of an export: a file that grows on the disk where the browser allows it, else a download at the end.

import { blobUrl } from "../../client/internal.js";
import { t } from "../i18n/translation.js";

/** @import { Sink } from "./zip-writer.js" */

/**
 * Place where the export is written. `end` makes the file complete, and `cancel` leaves nothing.
 *
 * @typedef {Sink & { end(): Promise<void>, cancel(): Promise<void> }} Target
 */

/** Size from which collected pieces become a blob, which browsers can keep on the disk. */
const PIECE = 8 * 1_048_576;
/** Time in which the browser begins a download, in milliseconds. */
const DOWNLOAD_WITHIN = 60_000;

/**
 * Asks for a place, if the browser can. Call this directly after a click. Returns `undefined` if the user has cancelled.
 *
 * @param {string} name
 * @returns {Promise<Target | undefined>}
 */
export async function chooseTarget(name) {
  /** @type {((options: object) => Promise<FileSystemFileHandle>) | undefined} */
  const choose = /** @type {any} */ (window).showSaveFilePicker;
  if (choose) {
    try {
      const types = [{ description: t("ZIP file"), accept: { "application/zip": [".zip"] } }];
      const file = await (await choose({ suggestedName: name, types })).createWritable();
      return { write: (piece) => file.write(piece), end: () => file.close(), cancel: () => file.abort() };
    } catch (error) {
      if (/** @type {Error} */ (error).name === "AbortError") return undefined;
      // Some places cannot be written. The download still works.
    }
  }
  return new Download(name);
}

/** @implements {Target} */
class Download {
  /** @type {Blob[]} */
  #parts = [];
  /** @type {Uint8Array<ArrayBuffer>[]} */
  #pieces = [];
  #size = 0;
  #name;

  /** @param {string} name */
  constructor(name) {
    this.#name = name;
  }

  /** @param {Uint8Array<ArrayBuffer>} piece */
  async write(piece) {
    this.#pieces.push(piece);
    this.#size += piece.length;
    if (this.#size < PIECE) return;
    this.#parts.push(new Blob(this.#pieces));
    this.#pieces = [];
    this.#size = 0;
  }

  async end() {
    const address = blobUrl(new Blob([...this.#parts, ...this.#pieces]));
    const link = document.createElement("a");
    link.href = address;
    link.download = this.#name;
    link.click();
    setTimeout(() => URL.revokeObjectURL(address), DOWNLOAD_WITHIN);
  }

  async cancel() {
    this.#parts = [];
    this.#pieces = [];
  }
}
