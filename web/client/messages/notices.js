// Notices: what a write means for those who show or copy messages. A view learns only where it has to read again.

import { PIN, timeOf } from "../model/row.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Change } from "../storage/data.js" */
/**
 * Touched part of a conversation.
 *
 * @typedef {object} Touched
 * @property {Set<string>} times Times of the messages that have changed, or whose relations have. The empty one stands for
 *   older messages that have become available.
 * @property {boolean} [isWhole] Whether any message can have changed.
 * @property {boolean} [hasPin]
 * @property {boolean} [hasGroupChange]
 */

/** For a view that has missed a notice. @type {Touched} */
export const EVERYTHING = { times: new Set([""]), isWhole: true, hasPin: true, hasGroupChange: true };

/** Returns the touched part of each conversation. @param {readonly Change[]} changes */
export function touchedBy(changes) {
  /** @type {Map<Conv, Touched>} */
  const touched = new Map();
  const of = (/** @type {unknown} */ name) => {
    const conv = /** @type {Conv} */ (name);
    const part = touched.get(conv) ?? { times: new Set() };
    touched.set(conv, part);
    return part;
  };
  for (const { table, key, row } of changes) {
    if (table === "messages" || table === "notes") {
      const part = of(key[0]);
      part.times.add(timeOf(key[1]));
      part.hasPin ||= row?.kind === PIN;
      part.hasGroupChange ||= !!row?.change;
    } else if (table === "deleted" && row) of(row).times.add(timeOf(`${key}`));
    else if (table === "erasures" && row) of(key[0]).times.add(timeOf(key[1]));
    else if (table === "cuts") of(key).isWhole = true;
    else if (table === "floors") of(key).times.add("");
    else if (table === "talks") of(key);
  }
  return touched;
}

/** Returns the message that a change writes. @param {Change} change @returns {Row | undefined} */
export const messageIn = ({ table, row }) => (table === "messages" ? row : undefined);

/** Returns the conversation whose messages or relations a change adds or removes. @param {Change} change @returns {Conv | undefined} */
export const changedConversation = ({ table, row }) =>
  ["messages", "notes", "purges"].includes(table) ? row?.conv : undefined;

/** Whether a change begins the purge of a message that its author or an admin has erased. @param {Change} change */
export const isErasure = ({ table, row }) => table === "purges" && row?.cause === "erased";

/** Whether a change begins the purge of messages that the user has deleted. @param {Change} change */
export const isDeletion = ({ table, row }) => table === "purges" && !!row && !row.cause;
