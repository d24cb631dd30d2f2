// Edits: reads small parts of a large file, and replaces parts without loading the rest.

/** Part of a file. The end is not included. @typedef {{ from: number, to: number }} Range */
/** Part that begins with `head`. Its rest is cut out, or else becomes zeros. @typedef {Range & { head?: number[], isCut?: boolean }} Edit */

/** Bytes that are read at once: at least, and at most. */
const WINDOW = 2 ** 16;
const READ_MAX = 2 ** 26;
/** Most boxes, chunks or edits of a file. */
export const PARTS_MAX = 500_000;

/** Refuses a structure that is damaged or not supported. @param {unknown} condition @returns {asserts condition} */
export function expect(condition) {
  if (!condition) throw new RangeError("the structure of the file is unknown");
}

/** @param {string} text */
export const bytesOf = (text) => [...new TextEncoder().encode(text)];

/** @param {number} from @param {number} to @returns {Edit} */
export const cut = (from, to) => ({ from, to, isCut: true });

/** Reader of consecutive fields. */
export class Fields {
  #bytes;
  #at = 0;

  /** @param {Uint8Array} bytes */
  constructor(bytes) {
    this.#bytes = bytes;
  }

  /** @param {number} length */
  skip(length) {
    this.#at += length;
    expect(this.#at <= this.#bytes.length);
    return this;
  }

  /** @param {number} length */
  take(length) {
    this.skip(length);
    return this.#bytes.subarray(this.#at - length, this.#at);
  }

  /** Reads a big-endian number. @param {number} length */
  number(length) {
    return this.take(length).reduce((sum, byte) => sum * 256 + byte, 0);
  }

  /** @param {number} length */
  text(length) {
    return String.fromCharCode(...this.take(length));
  }
}

/** Buffered reader of a file. */
export class Reader {
  #file;
  #from = 0;
  #window = new Uint8Array();

  /** @param {Blob} file */
  constructor(file) {
    this.#file = file;
    this.size = file.size;
  }

  /** Returns fewer bytes at the end of the file. @param {number} from @param {number} length */
  async read(from, length) {
    expect(length <= READ_MAX);
    if (from < this.#from || Math.min(from + length, this.size) > this.#from + this.#window.length) {
      this.#window = new Uint8Array(await this.#file.slice(from, from + Math.max(length, WINDOW)).arrayBuffer());
      this.#from = from;
    }
    return new Fields(this.#window.subarray(from - this.#from, from - this.#from + length));
  }
}

/** @param {Blob} file @param {Edit[]} edits */
export function applyEdits(file, edits) {
  const sorted = edits.filter(({ from, to }) => from !== to).sort((a, b) => a.from - b.from);
  if (!sorted.length) return file;
  expect(sorted.length <= PARTS_MAX);
  const zeros = new Blob([new Uint8Array(WINDOW)]);
  /** @type {BlobPart[]} */
  const parts = [];
  let at = 0;
  for (const { from, to, head = [], isCut } of sorted) {
    expect(at <= from && from + head.length <= to && to <= file.size);
    parts.push(file.slice(at, from), Uint8Array.from(head));
    if (!isCut) for (let left = to - from - head.length; left > 0; left -= WINDOW) parts.push(zeros.slice(0, left));
    at = to;
  }
  return new Blob([...parts, file.slice(at)], { type: file.type });
}
