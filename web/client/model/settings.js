// Settings of a conversation: merges the changes of the user's devices by field. Pure rules.
//
// A message `.state` has all settings, because earlier releases take it whole. Its `client.changed` names the changed fields, and
// the ids of the messages whose stars have changed.

import { isMid } from "./row.js";

/** @typedef {Record<string, any>} State */

/** Number of single stars that a message names. With more, the whole list counts as changed. */
const STARS_MAX = 20;

/** @param {State} state @returns {string[]} */
const starsOf = ({ starred }) => (Array.isArray(starred) ? starred : []);

/** Returns the names for the difference of two lists of stars. @param {State} a @param {State} b */
export function changedStars(a, b) {
  const [old, next] = [new Set(starsOf(a)), new Set(starsOf(b))];
  const mids = [...old, ...next].filter((mid) => old.has(mid) !== next.has(mid));
  return mids.length > STARS_MAX ? ["starred"] : mids;
}

/** Whether two settings are equal, in any order of their stars. @param {State} a @param {State} b */
export function isSameState(a, b) {
  const isSame = (/** @type {string} */ name) =>
    name === "starred" || name === "seq" || JSON.stringify(a[name]) === JSON.stringify(b[name]);
  return Object.keys({ ...a, ...b }).every(isSame) && !changedStars(a, b).length;
}

/**
 * Returns settings with some fields of other ones.
 *
 * @param {State} old @param {State} next @param {unknown} names Without a list, all fields count. @returns {any}
 */
export function mergedState(old, next, names) {
  if (!Array.isArray(names)) return next;
  const fields = names.filter((name) => !isMid(name)).map((name) => [name, next[name]]);
  const merged = { ...old, ...Object.fromEntries(fields) };
  const mids = names.filter(isMid);
  if (!mids.length) return merged;
  const kept = starsOf(merged).filter((mid) => !mids.includes(mid));
  return { ...merged, starred: [...kept, ...starsOf(next).filter((mid) => mids.includes(mid))] };
}
