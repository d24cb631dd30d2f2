// Backups in a walk: the messages and deletions that have reached the encrypted backup of each user.

import { keyOf } from "../../e2ee/backup/lines.js";
import { unpack } from "../../e2ee/backup/packed-entries.js";

/** @import { Deletion } from "../../client/model/deletion.js" */
/** @import { Summary } from "../../e2ee/backup/inventory.js" */

export class Backups {
  /** User and id of each message that a head has had. @type {Set<string>} */
  #messages = new Set();
  /** User and key of each line that a lasting head has had, or must have had. @type {Set<string>} */
  #lines = new Set();

  /**
   * The node has accepted a head with these segments.
   *
   * @param {string} user @param {Summary[]} segments @param {boolean} isUndoable Whether a restore of the node can undo the head.
   */
  written(user, segments, isUndoable) {
    for (const { key } of segments.flatMap(({ entries, packs }) =>
      entries.concat(...packs.map((it) => [...unpack(it)])),
    )) {
      this.#messages.add(`${user} ${key}`);
      if (!isUndoable) this.#lines.add(`${user} ${key}`);
    }
  }

  /** A device with these deletions has reported a complete backup. @param {string} user @param {Deletion[]} deletions */
  completed(user, deletions) {
    for (const deleted of deletions) this.#lines.add(`${user} ${keyOf({ deleted })}`);
  }

  /** @param {string} user @param {string} mid */
  hasHadMessage(user, mid) {
    return this.#messages.has(`${user} ${mid}`);
  }

  /** @param {string} user @param {Deletion} deleted */
  hasDeletion(user, deleted) {
    return this.#lines.has(`${user} ${keyOf({ deleted })}`);
  }
}
