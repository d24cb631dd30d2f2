// Unseen messages of a summary: those that concern the user, and have not been on the screen. A read position cannot tell
// that, because a jump to the end passes messages.

import { unseenOf } from "../model/summary.js";

/** @import { Summary } from "../model/summary.js" */
/** @import { Weight } from "./unread.js" */

/** Maximum length of `skipped` and of `replies`. The newest entries stay. */
const LIST_MAX = 500;

/** @template T @param {T[]} list */
const bounded = (list) => (list.length ? list.slice(-LIST_MAX) : undefined);

/** Keeps the unseen messages that a read position of this device is about to pass. @param {Summary} summary @param {number} upTo */
export function skipUnseen(summary, upTo) {
  summary.skipped = bounded(unseenOf(summary).filter((seq) => seq <= Math.max(upTo, summary.readUpTo)));
}

/** @param {Summary} summary @param {readonly number[]} seqs */
export function markSeen(summary, seqs) {
  summary.skipped = bounded((summary.skipped ?? []).filter((seq) => !seqs.includes(seq)));
  summary.seen = [...new Set([...(summary.seen ?? []), ...seqs])];
}

/**
 * Drops the entries that an update has made useless. Call it after the unread messages are counted.
 *
 * @param {Summary} summary @param {ReadonlyMap<number, Weight>} weights @param {ReadonlyMap<number, string>} replies
 */
export function pruneUnseen(summary, weights, replies) {
  const { skipped = [], seen = [], mentions = [], recent } = summary;
  const unread = new Set(replies.size ? recent : []);
  const stillSeen = seen.filter((seq) => mentions.includes(seq));
  summary.skipped = bounded(skipped.filter((seq) => (weights.get(seq) ?? "mention") === "mention"));
  summary.seen = stillSeen.length ? stillSeen : undefined;
  summary.replies = bounded([...replies].filter(([seq]) => unread.has(seq)).sort(([a], [b]) => a - b));
}
