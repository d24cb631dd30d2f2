// Size limit: tells before the upload whether the nodes will refuse a file.

import { pack } from "./compression.js";
import { storedLength } from "./format.js";
import { atNode } from "./nodes.js";

/** @import { Chat } from "../rookery.js" */
/** @import { Host } from "./host.js" */

/** Lowest limit that an operator can set, in bytes. */
const LIMIT_MIN = 2 ** 20;
/** Beginning of a file from which its compressed size is estimated, in bytes. */
const SAMPLE = 2 ** 20;

/**
 * Returns the largest allowed size in bytes if a file exceeds it. Without a connection, each file passes.
 *
 * @param {Chat} chat @param {Blob} file
 */
export async function exceededLimit(chat, file) {
  if (storedLength(file.size) <= LIMIT_MIN || chat.link.value.state !== "live") return undefined;
  const host = /** @type {Host} */ (/** @type {unknown} */ (chat));
  const limit = largestContent(await atNode(host, async ({ service }) => service.size_max));
  if (file.size <= limit) return undefined;
  const sample = file.slice(0, SAMPLE);
  const packed = (await pack(sample, file.type)) ?? sample;
  return (file.size * packed.size) / sample.size > limit ? limit : undefined;
}

/** Returns the largest size that fits with its padding and encryption. @param {number} stored In bytes. */
function largestContent(stored) {
  let [fits, exceeds] = [0, stored];
  while (exceeds - fits > 1) {
    const size = Math.floor((fits + exceeds) / 2);
    if (storedLength(size) > stored) exceeds = size;
    else fits = size;
  }
  return fits;
}
