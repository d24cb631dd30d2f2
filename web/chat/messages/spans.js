// Spans: divides a text at the borders of its styles. Pure rules, without elements.

/** @import { Span } from "../../client/rookery.js" */
/** @typedef {Span[2]} Style */

/** Styles from the outside in. Spans can overlap, but elements must nest, and blocks contain the others. @type {Style[]} */
const ORDER = ["quote", "pre", "bold", "italic", "underline", "strike", "code"];
const BLOCKS = ["quote", "pre"];

/**
 * Divides a text at its spans.
 *
 * @template T
 * @param {string} body
 * @param {readonly Span[]} spans
 * @param {(from: number, to: number) => T[]} plain Converts a range without further styles.
 * @param {(style: Style, inner: T[]) => T} wrap Converts a range with a style.
 * @returns {T[]}
 */
export function atSpans(body, spans, plain, wrap) {
  /** @type {(from: number, to: number, styles: Style[]) => T[]} */
  const within = (from, to, [style, ...others]) => {
    if (from >= to) return [];
    if (!style) return plain(from, to);
    const all = [];
    let done = from;
    for (const [start, end] of rangesOf(spans, style, from, to)) {
      all.push(...within(done, start, others), wrap(style, within(start, end, others)));
      // A block ends its line itself.
      done = BLOCKS.includes(style) && body[end] === "\n" && body[end - 1] !== "\n" ? end + 1 : end;
    }
    return [...all, ...within(done, to, others)];
  };
  return within(0, body.length, ORDER);
}

/** Returns the parts of a range that have a style, in order and joined. @param {readonly Span[]} spans @param {Style} style @param {number} from @param {number} to */
function rangesOf(spans, style, from, to) {
  /** @type {[start: number, end: number][]} */
  const ranges = [];
  for (const [at, length] of spans.filter((span) => span[2] === style).sort((a, b) => a[0] - b[0])) {
    const [start, end] = [Math.max(at, from), Math.min(at + length, to)];
    const last = ranges.at(-1);
    if (start >= end) continue;
    if (last && start <= last[1]) last[1] = Math.max(last[1], end);
    else ranges.push([start, end]);
  }
  return ranges;
}
