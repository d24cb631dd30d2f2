// Reader: stores the segments of a backup that this device has not seen, newest first.

import { batchesOf, isRecord, parseLines } from "./lines.js";

/** @import { Index, Part, Root } from "./layout.js" */
/** @import { Workspace } from "./sync.js" */

export class Reader {
  #workspace;
  #onProgress;

  /** @param {Workspace} workspace @param {(part: number) => Promise<void>} onProgress Called before each download, with 0 to 1. */
  constructor(workspace, onProgress) {
    this.#workspace = workspace;
    this.#onProgress = onProgress;
  }

  /** Undefined if the index is damaged. @param {Root} root @returns {Promise<Index | undefined>} */
  async loadIndex({ index }) {
    if (!index) return { segments: [] };
    const [content] = parseLines((await this.#workspace.files.load(index)) ?? "");
    return Array.isArray(content?.segments) ? /** @type {Index} */ (content) : undefined;
  }

  /**
   * Stores the unknown ones of some segments, and returns the damaged ones among them.
   *
   * @param {readonly Part[]} segments @param {boolean} isTrusted Whether the keys of contacts count.
   */
  async read(segments, isTrusted) {
    const { files, inventory, records, rows } = this.#workspace;
    const damaged = [];
    for (const [i, segment] of segments.entries()) {
      if (inventory.segments.has(segment.id)) continue;
      await this.#onProgress(i / segments.length);
      const text = await files.load(segment);
      if (text === undefined) {
        damaged.push(segment);
        continue;
      }
      const found = [];
      for (const lines of batchesOf(text)) {
        await rows.restore(lines);
        found.push(...lines.filter(isRecord));
      }
      await records.restore(found, isTrusted);
      await inventory.add(segment.id, text, rows.log, isTrusted);
    }
    return damaged;
  }

  /** Downloads segments, and returns the damaged ones. @param {readonly Part[]} segments */
  async verify(segments) {
    const damaged = [];
    for (const segment of segments)
      if ((await this.#workspace.files.load(segment)) === undefined) damaged.push(segment);
    return damaged;
  }

  /** Restores messages again that a page of the nodes' history has overwritten at the same moment. @param {readonly Part[]} segments */
  async repair(segments) {
    const { files, inventory, rows } = this.#workspace;
    for (const segment of rows.unreadable.size ? segments : []) {
      if (inventory.some(segment, ({ key }) => rows.unreadable.has(key)))
        await rows.restore(parseLines((await files.load(segment)) ?? ""));
    }
  }
}
