// Packed entries: the entries of ordinary messages without an object for each, so that a long history needs little memory.

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Entry } from "./lines.js" */
/** Entries of one conversation. `mids`: sorted and joined. `numbers`: `at`, `n` and `era` of each. @typedef {{ conv: Conv, mids: string, numbers: number[] }} Pack */

const MID_LENGTH = 26;

/** Returns the packs, and the entries that fit into none. @param {readonly Entry[]} all */
export function pack(all) {
  /** @type {Map<Conv, Entry[]>} */
  const convs = new Map();
  const entries = [];
  for (const entry of all) {
    const { conv, key, about, file } = entry;
    if (!conv || about || file || key.length !== MID_LENGTH) entries.push(entry);
    else if (convs.has(conv)) convs.get(conv)?.push(entry);
    else convs.set(conv, [entry]);
  }
  const packs = Array.from(convs, ([conv, group]) => {
    group.sort((a, b) => (a.key < b.key ? -1 : 1));
    const numbers = group.flatMap(({ at, n = 0, era = 0 }) => [at, n, era]);
    return { conv, mids: group.map(({ key }) => key).join(""), numbers };
  });
  return { packs, entries };
}

/** @param {Pack} packed @param {number} i */
const midAt = ({ mids }, i) => mids.slice(i * MID_LENGTH, (i + 1) * MID_LENGTH);

/** @param {Pack} packed @param {number} i @returns {Entry} */
function entryAt(packed, i) {
  const { conv, numbers } = packed;
  return { key: midAt(packed, i), conv, at: numbers[3 * i], n: numbers[3 * i + 1], era: numbers[3 * i + 2] };
}

/** @param {Pack} packed */
export function* unpack(packed) {
  for (let i = 0; i < packed.mids.length / MID_LENGTH; i++) yield entryAt(packed, i);
}

/** @param {Pack} packed @param {string} mid */
export function findIn(packed, mid) {
  let [low, high] = [0, packed.mids.length / MID_LENGTH - 1];
  if (mid < midAt(packed, low) || mid > midAt(packed, high)) return;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (midAt(packed, middle) < mid) low = middle + 1;
    else high = middle;
  }
  return midAt(packed, low) === mid ? entryAt(packed, low) : undefined;
}
