// Recent rows: the messages that have changed during running reads and writes.
//
// The result of a read or a request can be older than an event that arrives meanwhile. So each such task runs in `during`.
// A view then repeats the recent changes after its result, and no write replaces a row by an older form of it.

import { isErasable, isUnreadable, placeOf, stripped } from "../kinds.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Change } from "../data.js" */
/** @import { Row } from "../kinds.js" */

export class RecentRows {
  /** Last change of each message and each silent one, by table and key. @type {Map<string, Change>} */
  #changes = new Map();
  /** Conversation and id of each erased message, also of one that this device has not stored. @type {Set<string>} */
  #erased = new Set();
  #tasks = 0;

  get changes() {
    return [...this.#changes.values()];
  }

  /** Keeps all changes until a task has ended. @template T @param {() => Promise<T>} task */
  async during(task) {
    this.#tasks++;
    try {
      return await task();
    } finally {
      if (!--this.#tasks) for (const kept of [this.#changes, this.#erased]) kept.clear();
    }
  }

  /** Records changes of any tab. @param {Change[]} changes */
  add(changes) {
    for (const change of this.#tasks ? changes : []) {
      const { table, key, row } = change;
      if (table === "purges" && row?.cause === "erased") this.#erased.add(`${row.conv} ${row.mid}`);
      if (table !== "messages" && table !== "notes") continue;
      // A page that repeats a message must not keep it from a view.
      const { isOld = false, isMissed } = this.#changes.get(`${table} ${key}`) ?? change;
      this.#changes.set(
        `${table} ${key}`,
        change.isOld ? { ...change, isOld, isMissed: isMissed || change.isMissed } : change,
      );
    }
  }

  /**
   * Returns the result of a read with the messages that have changed since, or that wait for their write. Newest first.
   *
   * @param {Row[]} read @param {Conv} conv @param {{ to: string, limit: number }} range `to` is the last place.
   */
  completed(read, conv, { to, limit }) {
    const rows = new Map(read.map((row) => [placeOf(row), row]));
    for (const { table, row } of this.#changes.values())
      if (table === "messages" && row?.conv === conv && placeOf(row) <= to) rows.set(placeOf(row), row);
    return [...rows]
      .sort(([a], [b]) => (a < b ? 1 : -1))
      .slice(0, limit)
      .map(([place, row]) => this.#newest(`messages ${[conv, place]}`, row));
  }

  /** Whether a message has left the place that a read has found. @param {Row} row */
  hasMoved(row) {
    const change = this.#changes.get(`messages ${[row.conv, placeOf(row)]}`);
    return !!change && !change.row;
  }

  /** Returns a change that neither undoes an erasure, nor makes a message unreadable again. @param {Change} change @returns {Change} */
  merged(change) {
    const { table, key, row } = change;
    if (row && (table === "messages" || table === "notes"))
      return { ...change, row: this.#newest(`${table} ${key}`, row) };
    if (table !== "talks" || !row?.last) return change;
    return { ...change, row: { ...row, last: this.#newest(`messages ${[row.conv, placeOf(row.last)]}`, row.last) } };
  }

  /** @param {string} key @param {Row} row @returns {Row} */
  #newest(key, row) {
    if (this.#erased.has(`${row.conv} ${row.mid}`) && isErasable(row)) return stripped(row);
    const recent = this.#changes.get(key)?.row;
    return isUnreadable(row) && recent && recent.mid === row.mid && !isUnreadable(recent) ? recent : row;
  }
}
