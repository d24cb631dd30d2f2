// Erasures: the record of erased messages that this device has never stored. Another device can still have their text.

import { LAST, readPages } from "./tables.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Storage } from "./tables.js" */
/**
 * @typedef {object} Erasure
 * @property {Conv} conv
 * @property {string} mid
 * @property {number} [ttl_s] Timer of the message, if another device has told it.
 * @property {boolean} [isSilent] Whether the device had all visible messages of the conversation. The erased one is then a silent
 *   one, such as a story or the key of a call.
 */

/** Number of rows that are read at once. */
const PAGE = 500;

/** Returns the erasures that other devices need, page by page. @param {Storage} data @param {Conv} [conv] Default: all. */
export async function* readErasures(data, conv) {
  const range = conv ? { from: [conv, ""], to: [conv, LAST] } : { from: "", to: LAST };
  for await (const page of readPages(data, "erasures", { ...range, limit: PAGE }))
    yield /** @type {Erasure[]} */ (page).filter(({ isSilent }) => !isSilent);
}

/** Returns an erasure that another device has written. Undefined if it is damaged. @param {unknown} value @returns {Erasure | undefined} */
export function readErasure(value) {
  const { conv, mid, ttl_s } = Object(value);
  if (typeof conv !== "string" || !/^[ug]:[\w.-]+$/.test(conv) || typeof mid !== "string" || !mid) return;
  return { conv: /** @type {Conv} */ (conv), mid, ...(Number.isSafeInteger(ttl_s) && ttl_s > 0 && { ttl_s }) };
}
