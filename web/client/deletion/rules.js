// Deletion rules: which messages the user has deleted for themselves. No storage and no network.
//
// `actions.js` records a deletion, and sends it to the user's other devices as a silent message. Each device keeps the record,
// because the nodes still have the messages. All tabs hide them at once, and `purger.js` removes them from the storage.
//
// A new device cannot decrypt earlier deletions, so each one has a clear copy: its hint. A node could forge a hint. Hints
// therefore only filter the history of the nodes, which a node can withhold anyway.

import { DIGITS, isEdit } from "../kinds.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Change, Data } from "../data.js" */
/** @import { Row } from "../kinds.js" */

/**
 * Deletion of a conversation's messages up to the position `n` in the user's log `epoch`. `at`: time of the newest one.
 * `seq`: newest received one. `remove`: whether the conversation leaves the list.
 *
 * @typedef {{ conv: Conv, epoch: string, n: number, at: number, seq: number, remove: boolean }} Cut
 */
/** @typedef {Cut | { conv: Conv, mid: string }} Deletion */
/**
 * Pending removal from the storage: of one message, or of all that fit. Without a `cause`, the user has deleted them. `erased`: the
 * message is erased or has disappeared. `edited`: the message has an edit, and may be erased.
 *
 * @typedef {{ conv: Conv, mid?: string, cause?: "erased" | "edited" }} Purge
 */
/** @typedef {Pick<Row, "mid" | "n" | "era" | "at" | "kind" | "reply_to"> & { conv: string }} Header */

/** Kind of a message with deletions. */
export const DELETE = ".delete";
/** Key of the hints in the table `self`. */
export const HINTS = "deletionHints";

/** Deletions that a device knows. */
export class Deletions {
  #data;
  #epoch;
  /** @type {Deletion[]} */
  #hints;

  /**
   * @param {Data} data An open page of an older version lacks the tables for deletions.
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
    return cuts ? [...[...cuts.values()].flat(), ...[...deleted].map(([mid, conv]) => ({ conv, mid }))] : [];
  }

  /** Whether a message is deleted, or is a silent one about a deleted message. @param {Header} row */
  has(row) {
    const { conv, mid, kind, reply_to: target } = row;
    if (!mid) return false;
    const isAboutDeleted = kind?.[0] === "." && !!target && this.hasId(target);
    return isAboutDeleted || this.hasId(mid) || this.#cuts(conv).some((cut) => this.#covers(cut, row));
  }

  /** Whether a single message was deleted. @param {string} mid */
  hasId(mid) {
    return !!this.#data.tables.deleted?.has(mid) || this.#hints.some((hint) => "mid" in hint && hint.mid === mid);
  }

  /** Whether a message can be a deleted one, judged by its id alone. @param {string} mid @param {string} [conv] Default: any. */
  mayHave(mid, conv) {
    const cuts = conv ? this.#cuts(conv) : [...(this.#data.tables.cuts?.values() ?? [])].flat();
    const time = [...mid.slice(0, 10)].reduce((sum, digit) => sum * 32 + DIGITS.indexOf(digit), 0);
    return this.hasId(mid) || cuts.some(({ at }) => time <= at);
  }

  /** Returns the newest cut of a conversation in the present log. @param {string} conv @returns {Cut | undefined} */
  presentCut(conv) {
    return this.#cuts(conv)
      .filter(({ epoch }) => epoch === this.#epoch)
      .sort(newestFirst)[0];
  }

  /** Whether the newest cut has removed a conversation from the list. @param {string} conv */
  isRemoved(conv) {
    const cut = this.presentCut(conv) ?? this.#cuts(conv).sort((a, b) => b.at - a.at || newestFirst(a, b))[0];
    return !!cut?.remove;
  }

  /** @param {string} conv @returns {Cut[]} */
  #cuts(conv) {
    const hinted = this.#hints.flatMap((hint) => ("n" in hint && hint.conv === conv ? hint : []));
    return [...(this.#data.tables.cuts?.get(conv) ?? []), ...hinted];
  }

  /** @param {Cut} cut @param {Header} row */
  #covers(cut, { n, era = 0, at }) {
    // A restored log gives the numbers of lost messages to later ones.
    if (cut.epoch !== this.#epoch) return (n ?? 0) <= cut.n && at <= cut.at;
    return n !== undefined && era === this.#data.era ? n <= cut.n : at <= cut.at;
  }
}

/** Compares cuts of one log. @param {Cut} a @param {Cut} b */
const newestFirst = (a, b) => b.n - a.n || +b.remove - +a.remove;

/** Returns the cuts of a conversation with another one. Undefined if it adds nothing. @param {Cut[]} cuts @param {Cut} cut */
export function withCut(cuts, cut) {
  const old = cuts.find(({ epoch }) => epoch === cut.epoch);
  if (old && newestFirst(old, cut) <= 0) return;
  return [...cuts.filter((other) => other !== old), { ...cut, at: Math.max(cut.at, old?.at ?? 0) }];
}

/**
 * Returns a deletion that another program has written. Undefined if it is damaged. It never covers a later message.
 *
 * @param {unknown} value @param {Pick<Row, "n" | "at">} message Message with the deletion.
 * @param {string} [present] Epoch of the present log. @returns {Deletion | undefined}
 */
export function readDeletion(value, message, present) {
  const { conv, mid, epoch, n, at, seq, remove } = Object(value);
  if (typeof conv !== "string" || !/^[ug]:./.test(conv)) return;
  const place = { conv: /** @type {Conv} */ (conv) };
  if (mid !== undefined) return typeof mid === "string" && /^\w{26}$/.test(mid) ? { ...place, mid } : undefined;
  if (typeof epoch !== "string" || ![n, at, seq].every((number) => Number.isSafeInteger(number) && number >= 0)) return;
  if (epoch === (present ?? epoch) && n > (message.n ?? 0)) return;
  return { ...place, epoch, n, at: Math.min(at, message.at), seq, remove: remove === true };
}

/** Returns the deletions in the body of a message. @param {Row} row @param {string} [present] Epoch of the present log. */
export function deletionsIn(row, present) {
  try {
    return [JSON.parse(row.body ?? "")].flat().flatMap((value) => readDeletion(value, row, present) ?? []);
  } catch {
    // Other programs can write any body.
    return [];
  }
}

/** Returns the row that asks for a purge. @param {Conv} conv @param {string} [mid] @param {Purge["cause"]} [cause] @returns {Change} */
export const purgeRow = (conv, mid, cause) => ({
  table: "purges",
  key: `${conv} ${mid ?? ""}${cause ?? ""}`,
  row: { conv, mid, cause },
});

/** Whether a change begins the purge of messages that the user has deleted. @param {Change} change */
export const isDeletion = ({ table, row }) => table === "purges" && !!row && !row.cause;

/** Returns the purges for erased or deleted messages that are written, by whichever path. @param {Data} data @param {Change[]} changes */
export function purgesAfter(data, changes) {
  const deletions = new Deletions(data, { withHints: true });
  return changes.flatMap(({ table, row }) => {
    if (table === "messages" && row && deletions.has(row)) return purgeRow(row.conv, row.mid);
    if (table === "notes" && row && deletions.mayHave(row.reply_to, row.conv)) return purgeRow(row.conv, row.reply_to);
    if (table === "messages" && row?.erased) return purgeRow(row.conv, row.mid, "erased");
    return table === "notes" && row && isEdit(row) ? purgeRow(row.conv, row.reply_to, "edited") : [];
  });
}
