// ISO boxes: the nested parts of MP4, MOV, 3GP, HEIC and AVIF files.

import { PARTS_MAX, expect } from "./edits.js";

/** @import { Range, Reader } from "./edits.js" */
/** `body` is the offset of the content. @typedef {Range & { type: string, body: number }} Box */

/** @param {Box[]} boxes @param {string[]} types */
export const all = (boxes, ...types) => boxes.filter(({ type }) => types.includes(type));

/** @param {Box[]} boxes @param {string[]} types */
export function one(boxes, ...types) {
  const found = all(boxes, ...types);
  expect(found.length === 1);
  return found[0];
}

/** @param {Reader} reader @param {{ body: number, to: number }} parent @param {string} [last] Type at which the search ends. */
export async function boxesIn(reader, { body, to }, last) {
  /** @type {Box[]} */
  const boxes = [];
  // QuickTime can end a list with four zeros.
  for (let from = body; from + 8 <= to && !(last && boxes.at(-1)?.type === last);) {
    const fields = await reader.read(from, 16);
    const [short, type] = [fields.number(4), fields.text(4)];
    const size = short === 1 ? fields.number(8) : short || to - from;
    const box = { type, from, body: from + (short === 1 ? 16 : 8), to: from + size };
    expect(box.body <= box.to && box.to <= to && boxes.length < PARTS_MAX);
    boxes.push(box);
    from = box.to;
  }
  return boxes;
}

/** @param {Reader} reader @param {Box} box */
export const fieldsIn = (reader, { body, to }) => reader.read(body, to - body);
