// Ranges of whole numbers, as sorted lists without overlaps. Pure rules.

/** The numbers above the first one, up to and including the second. @typedef {[after: number, upTo: number]} Range */

/** Maximum number of ranges in a union. The first ones are joined beyond it, so a union can be too wide, but never too narrow. */
const RANGES_MAX = 64;

/** @param {readonly Range[]} ranges @returns {Range[]} */
export function union(ranges) {
  /** @type {Range[]} */
  const joined = [];
  for (const [after, upTo] of ranges.filter(([a, b]) => a < b).sort(([a], [b]) => a - b)) {
    const last = joined.at(-1);
    if (last && after <= last[1]) last[1] = Math.max(last[1], upTo);
    else joined.push([after, upTo]);
  }
  const extra = joined.length - RANGES_MAX;
  return extra > 0 ? [[joined[0][0], joined[extra][1]], ...joined.slice(extra + 1)] : joined;
}

/** Returns the parts of `ranges` outside of `removed`. @param {readonly Range[]} ranges @param {readonly Range[]} removed @returns {Range[]} */
export function without(ranges, removed) {
  let rest = [...ranges];
  for (const [from, to] of removed) {
    /** @type {(range: Range) => Range[]} */
    const partsOf = ([after, upTo]) => [
      [after, Math.min(upTo, from)],
      [Math.max(after, to), upTo],
    ];
    if (from < to) rest = rest.flatMap(partsOf).filter(([after, upTo]) => after < upTo);
  }
  return rest;
}

/** @param {readonly Range[] | undefined} ranges @param {number} number */
export const includes = (ranges, number) => !!ranges?.some(([after, upTo]) => after < number && number <= upTo);

/** Returns the valid ranges in a value of another program. @param {unknown} value @returns {Range[]} */
export const readRanges = (value) =>
  union(
    (Array.isArray(value) ? value : []).filter(
      (range) => Array.isArray(range) && range.length === 2 && range.every(Number.isSafeInteger),
    ),
  );

/** Reads the field `expired` of a node, whose ranges include both ends. @param {readonly { from: number, to: number }[]} [expired] */
export const expiredRanges = (expired = []) => readRanges(expired.map(({ from, to }) => [from - 1, to]));
