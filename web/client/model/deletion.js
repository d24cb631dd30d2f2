// Deletion: the record of messages that the user has deleted for themselves, and the message that tells the other devices.

/** @import { Conv } from "../rookery.js" */
/** @import { Row } from "./row.js" */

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

/** Kind of a message with deletions. */
export const DELETE = ".delete";

/** Compares cuts of one log. @param {Cut} a @param {Cut} b */
export const newestFirst = (a, b) => b.n - a.n || +b.remove - +a.remove;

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
