// Deletions: which messages the user has deleted for themselves.
//
// Each device keeps the record of a deletion, because the nodes still have the messages. Reads hide these at once, and
// `purger.js` removes them from the storage.
//
// A new device cannot decrypt earlier deletions, so each one has a clear copy: its hint. A node could forge a hint. Hints
// therefore only filter the history of the nodes, which a node can withhold anyway.

import { newestFirst } from "../model/deletion.js";
import { DIGITS } from "../model/row.js";
import { sharedUpTo } from "../storage/forks.js";

/** @import { Cut, Deletion } from "../model/deletion.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Data } from "../storage/data.js" */
/** @typedef {Pick<Row, "mid" | "n" | "era" | "at" | "kind" | "reply_to"> & { conv: string }} Header */

/** Key of the hints in the table `self`. */
export const HINTS = "deletionHints";

/** Deletions that a device knows. */
export class Deletions {
  #data;
  #epoch;
  /** @type {Deletion[]} */
  #hints;

  /**
   * @param {Pick<Data, "tables" | "position" | "era">} data
   * @param {{ withHints?: boolean, epoch?: string }} [options] `epoch`: present log, for a device without a position.
   */
  constructor(data, { withHints, epoch = data.position?.epoch } = {}) {
    this.#data = data;
    this.#epoch = epoch;
    this.#hints = (withHints && data.tables.self.get(HINTS)) || [];
  }

  /** All recorded deletions, without hints. @returns {Deletion[]} */
  get all() {
    const { cuts, deleted } = this.#data.tables;
    return [...[...cuts.values()].flat(), ...[...deleted].map(([mid, conv]) => ({ conv, mid }))];
  }

  /** Conversations with any deletion. */
  get conversations() {
    return new Set([...this.all, ...this.#hints].map(({ conv }) => conv));
  }

  /** Whether a message is deleted, or is a silent one about a deleted message. @param {Header} row */
  has(row) {
    const { mid, kind, reply_to: target } = row;
    if (!mid) return false;
    const isAboutDeleted = kind?.[0] === "." && !!target && this.hasId(target);
    return isAboutDeleted || this.hasId(mid) || this.isCleared(row);
  }

  /** Whether a message was deleted with all before it. @param {Header} row */
  isCleared(row) {
    return this.#cuts(row.conv).some((cut) => this.#covers(cut, row));
  }

  /** Whether a single message was deleted. @param {string} mid */
  hasId(mid) {
    return this.#data.tables.deleted.has(mid) || this.#hints.some((hint) => "mid" in hint && hint.mid === mid);
  }

  /** Whether a message can be a deleted one, judged by its id alone. @param {string} mid @param {string} [conv] Default: any. */
  mayHave(mid, conv) {
    const cuts = conv ? this.#cuts(conv) : [...this.#data.tables.cuts.values()].flat();
    const time = [...mid.slice(0, 10)].reduce((sum, digit) => sum * 32 + DIGITS.indexOf(digit), 0);
    return this.hasId(mid) || cuts.some(({ at }) => time <= at);
  }

  /** Returns the newest cut of a conversation in the present log. @param {string} conv @returns {Cut | undefined} */
  presentCut(conv) {
    return this.#cuts(conv)
      .filter(({ epoch }) => epoch === this.#epoch)
      .sort(newestFirst)[0];
  }

  /** Returns the number up to which the user has deleted all messages of an era. @param {string} conv @param {number} era */
  clearedUpTo(conv, era) {
    if (era < this.#data.era && this.presentCut(conv)) return Infinity;
    return Math.max(0, ...this.#cuts(conv).map(({ epoch, n }) => Math.min(n, sharedUpTo(this.#data, era, epoch))));
  }

  /** Whether the newest cut has removed a conversation from the list. @param {string} conv */
  isRemoved(conv) {
    const cut = this.presentCut(conv) ?? this.#cuts(conv).sort((a, b) => b.at - a.at || newestFirst(a, b))[0];
    return !!cut?.remove;
  }

  /** @param {string} conv @returns {Cut[]} */
  #cuts(conv) {
    const recorded = this.#data.tables.cuts.get(conv) ?? [];
    const hinted = this.#hints.flatMap((hint) => ("n" in hint && hint.conv === conv ? hint : []));
    return [...recorded, ...hinted];
  }

  /** @param {Cut} cut @param {Header} row */
  #covers(cut, { n, era = 0, at }) {
    // A restored log gives the numbers of lost messages to later ones.
    if (cut.epoch !== this.#epoch) return (n ?? 0) <= cut.n && at <= cut.at;
    return n !== undefined && era === this.#data.era ? n <= cut.n : at <= cut.at;
  }
}
