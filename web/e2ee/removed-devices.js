// Removed devices: the end of the messages of a key that its chain has removed. Pure rules.
//
// Messages from before a removal can arrive after it. So the key counts until this device has seen the removal, and has then
// read its log to the end.

import { readEntry } from "./device-chain.js";

/** @import { ChainRow } from "./device-directory.js" */

/** Time for the messages that are on their way to a connected device. All times are in milliseconds. */
const ON_THE_WAY = 5_000;
/** Time by which the clock of a node can be ahead of this device's reading. */
const CLOCK_TOLERANCE = 60_000;

/** Returns the keys that a checked chain has removed. @param {readonly string[]} [chain] */
export function removedKeys(chain = []) {
  /** @type {Map<string, string>} */
  const keys = new Map();
  /** @type {string[]} */
  const removed = [];
  for (const { verb, device, key } of chain.map(readEntry)) {
    if (verb === "add") keys.set(device, key);
    else removed.push(keys.get(device) ?? "");
  }
  return removed;
}

/** Notes the removals that this device sees for the first time. @param {ChainRow} row @param {ChainRow | undefined} before @param {number} now @returns {ChainRow} */
export function withRemovals(row, before, now) {
  if (row.chain.at(-1) === before?.chain.at(-1)) return row;
  const known = removedKeys(before?.chain);
  const added = removedKeys(row.chain).filter((key) => !known.includes(key));
  return added.length
    ? { ...row, leaving: { ...row.leaving, ...Object.fromEntries(added.map((key) => [key, now])) } }
    : row;
}

/**
 * Whether a message of a removed key can be from before the removal.
 *
 * @param {ChainRow} row @param {string} key
 * @param {{ at: number, now: number, isLive: boolean }} message `isLive`: whether this device had read its log to the end.
 */
export function isBeforeRemoval({ leaving = {} }, key, { at, now, isLive }) {
  const seen = leaving[key] ?? -Infinity;
  return at < seen + CLOCK_TOLERANCE && !(isLive && now > seen + ON_THE_WAY);
}
