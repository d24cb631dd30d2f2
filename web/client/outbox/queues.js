// Queues: the rows that have steps left, so that a pass need not visit those that wait behind an earlier message.
//
// The messages of a conversation share a queue. Each upload and each read report has its own, because it waits for no message.
// Rows only leave. The dispatcher builds new queues from the table when a row is missing.

import { stageOf } from "./stages.js";

/** @import { OutboxRow } from "../storage/data.js" */

/** @param {OutboxRow} row */
const queueNameOf = (row) => (["uploading", "report"].includes(stageOf(row)) ? `row ${row.cid}` : row.conv);

export class Queues {
  /** Name of the queue and position in the table, by `cid`. @type {Map<string, { name: string, position: number }>} */
  #places = new Map();
  /** `cid`s in the order of the table, by the name of their queue. @type {Map<string, Set<string>>} */
  #queues = new Map();

  /** @param {readonly OutboxRow[]} rows In the order of the table. */
  constructor(rows) {
    for (const [position, row] of rows.entries()) {
      const name = queueNameOf(row);
      this.#places.set(row.cid, { name, position });
      this.#queues.set(name, (this.#queues.get(name) ?? new Set()).add(row.cid));
    }
  }

  /** Whether a row is in the queue for its present stage. @param {OutboxRow} row */
  has(row) {
    return this.#places.get(row.cid)?.name === queueNameOf(row);
  }

  /** @param {string} cid */
  delete(cid) {
    const name = this.#places.get(cid)?.name ?? "";
    const queue = this.#queues.get(name);
    this.#places.delete(cid);
    if (queue?.delete(cid) && !queue.size) this.#queues.delete(name);
  }

  /** Yields the `cid`s of all queues in the order of the table. @param {ReadonlySet<string>} blocked Conversations whose remaining messages are left out. The caller adds to it. */
  *inOrder(blocked) {
    const heads = [...this.#queues.values()].flatMap((queue) => this.#headOf(queue.values()) ?? []);
    heads.sort((a, b) => b.position - a.position);
    for (let head; (head = heads.pop());) {
      yield head.cid;
      const next = !blocked.has(head.name) && this.#headOf(head.rest);
      if (!next) continue;
      const earlier = heads.findIndex(({ position }) => position < next.position);
      heads.splice(earlier < 0 ? heads.length : earlier, 0, next);
    }
  }

  /** Takes the next row of a queue. @param {Iterator<string>} rest */
  #headOf(rest) {
    const { value: cid } = rest.next();
    const place = this.#places.get(cid);
    return place && { ...place, cid: /** @type {string} */ (cid), rest };
  }
}
