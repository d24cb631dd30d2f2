// ZIP writer: streams files one after the other into a sink, with zip.js.

import { BlobReader, ZipWriter as Writer } from "@zip.js/zip.js/lib/zip-core-custom.js";

/**
 * Target of the archive: a file on the disk, or pieces in memory.
 *
 * @typedef {{ write(piece: Uint8Array<ArrayBuffer>): Promise<unknown> }} Sink
 */

/** Level of Deflate for compressed files: the one of the browser's own `CompressionStream`. */
const LEVEL = 6;

export class ZipWriter {
  #writer;

  /** @param {Sink} sink @param {AbortSignal} [signal] Ends the work between two pieces. */
  constructor(sink, signal) {
    const stream = new WritableStream({ write: async (piece) => void (await sink.write(piece)) });
    // The content security policy of the page forbids the workers of zip.js.
    this.#writer = new Writer(stream, { signal, useWebWorkers: false });
  }

  /**
   * Adds a file. Wait for one file before the next: the library would keep the later one in memory.
   *
   * @param {string} name Path in the archive, with `/`.
   * @param {Blob} blob
   * @param {{ at?: number, pack?: boolean }} [options] Time of the file, and whether to compress it. Pictures and videos
   *   do not become smaller.
   */
  async add(name, blob, { at = Date.now(), pack = false } = {}) {
    await this.#writer.add(name, blob.size ? new BlobReader(blob) : undefined, {
      lastModDate: new Date(at),
      level: pack ? LEVEL : 0,
    });
  }

  /** Writes the central directory. No file can be added after it. */
  async end() {
    await this.#writer.close();
  }
}
