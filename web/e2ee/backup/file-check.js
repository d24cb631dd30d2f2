// File check: asks the nodes whether the attachments of a full backup exist, so that an invented file displaces no real one.

import { fileKey, selectAttachments } from "./layout.js";

/** @import { Attachment, Limits, Part } from "./layout.js" */

/** Number of files that are checked at once, and of such rounds in one write. */
const BATCH = 16;
const ROUNDS_MAX = 4;

export class FileCheck {
  /** Files that the nodes have confirmed, by `fileKey`. A missing one is checked again, because a device can upload it. @type {Set<string>} */
  #confirmed = new Set();

  /**
   * Like `selectAttachments`.
   *
   * @param {readonly Attachment[]} attachments @param {readonly Part[]} segments @param {Limits} limits
   * @param {{ has(file: Attachment): Promise<boolean | undefined> }} nodes `has` is undefined if they do not answer.
   */
  async select(attachments, segments, limits, nodes) {
    const total = new Set(attachments.map(fileKey)).size;
    const absent = new Set();
    const select = () => selectAttachments(attachments, segments, limits, (file) => absent.has(fileKey(file)));
    let selected = select();
    for (let round = 0; round < ROUNDS_MAX && selected.size < total; round++) {
      const newest = [...selected].sort((a, b) => b.at - a.at);
      const batch = newest.filter((file) => !this.#confirmed.has(fileKey(file)) && !absent.has(fileKey(file)));
      const answers = await Promise.all(batch.slice(0, BATCH).map((file) => nodes.has(file)));
      for (const [i, exists] of answers.entries())
        if (exists !== undefined) (exists ? this.#confirmed : absent).add(fileKey(batch[i]));
      if (!answers.includes(false)) break;
      selected = select();
    }
    return selected;
  }
}
