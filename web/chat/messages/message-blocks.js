// Pure rules for the rows of a conversation: blocks of one person's messages, and albums of pictures.

import { clientFieldsOf } from "../../client/internal.js";
import { sameDay } from "../ui/dates.js";
import { formOf, isUnreadable, mediaOf } from "./message-text.js";

/** @typedef {import("../../client/rookery.js").Message} Message */

/** Messages of one person in this time are one block. */
const BLOCK_MS = 5 * 60_000;

/** @param {Message} message */
export function isReceived(message) {
  return message.state === "received" && !message.change;
}

/** Messages that disappeared leave no trace. @param {Message} message */
export function isShown(message) {
  return !(message.erased && message.expiresAt && message.expiresAt <= Date.now());
}

/**
 * Whether two neighbouring messages belong to one block.
 *
 * @param {Message | undefined} a
 * @param {Message | undefined} b
 */
export function isBlock(a, b) {
  if (!a || !b || a.change || b.change || isUnreadable(a) || isUnreadable(b)) return false;
  return a.from === b.from && a.sharedBy === b.sharedBy && b.at - a.at < BLOCK_MS && sameDay(a.at, b.at);
}

/**
 * The last message up to an index that passes a test.
 *
 * @param {readonly Message[]} list
 * @param {number} index
 * @param {(message: Message) => boolean} test
 */
export function findBack(list, index, test) {
  for (let at = index; at >= 0; at -= 1) {
    const message = list[at];
    if (message && test(message)) return message;
  }
  return undefined;
}

/**
 * Name of the album to which a picture or video belongs, and its place there. The sender writes both into `client`, as
 * uploads can end in another order.
 *
 * @param {Message} message
 * @returns {{ album?: string, place?: number }}
 */
export function placeOf(message) {
  const media = mediaOf(message);
  return media && /^(photo|video)$/.test(formOf(media)) ? clientFieldsOf(message) : {};
}

/**
 * Divides messages into rows. Pictures and videos that were sent together are one row. With more than one caption, those
 * with a caption have rows of their own. Successive messages that this device cannot read are one row.
 *
 * @param {readonly Message[]} messages
 * @returns {Message[][]}
 */
export function rowsOf(messages) {
  /** @type {Message[][]} */
  const runs = [];
  for (const message of messages) {
    const { album } = placeOf(message);
    const run = runs.at(-1);
    const before = run?.[0];
    const isAlbum = before && album && before.from === message.from && placeOf(before).album === album;
    if (run && (isAlbum || (before && isUnreadable(before) && isUnreadable(message)))) run.push(message);
    else runs.push([message]);
  }
  return runs.flatMap((run) => {
    if (run.length === 1) return [run];
    const hasCaption = (/** @type {Message} */ message) => Boolean(mediaOf(message)?.text);
    if (run.filter(hasCaption).length < 2) return [run];
    /** @type {Message[][]} */
    const rows = [];
    for (const [index, message] of run.entries()) {
      const before = run[index - 1];
      if (before && !hasCaption(before) && !hasCaption(message)) rows.at(-1)?.push(message);
      else rows.push([message]);
    }
    return rows;
  });
}

/**
 * The pictures of an album in the order of their sender.
 *
 * @param {readonly Message[]} album
 */
export function inOrder(album) {
  return [...album].sort((a, b) => (placeOf(a).place ?? 0) - (placeOf(b).place ?? 0));
}

/**
 * Divides an album into lines that all have the same width. The whole album is then nearly a square.
 *
 * @param {readonly number[]} shapes Width of each picture, divided by its height.
 * @returns {number[]} Number of pictures in each line.
 */
export function linesOf(shapes) {
  const sum = shapes.reduce((all, shape) => all + shape, 0);
  const lines = Math.min(shapes.length, Math.max(1, Math.round(Math.sqrt(sum))));
  const counts = Array.from({ length: lines }, () => 0);
  let before = 0;
  for (const [index, shape] of shapes.entries()) {
    const wanted = Math.floor(((before + shape / 2) / sum) * lines);
    // No line stays empty.
    const line = Math.max(Math.min(wanted, lines - 1), lines - (shapes.length - index));
    counts[line] = (counts[line] ?? 0) + 1;
    before += shape;
  }
  return counts.filter((count) => count > 0);
}

/** @param {Message} message */
export const countsAsUnread = (message) => isReceived(message) && !message.blocked && !message.erased;
