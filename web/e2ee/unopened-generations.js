// Unopened generations: the highest key generation of each group of which this device has only seen unreadable messages.
//
// The other members use a new generation only if its number is the highest. A new device has no generation to count from.

import { partsOf } from "./streams.js";

/** @import { Vault } from "./vault.js" */

const TABLE = "unopened-generations";
/** Highest number that counts. A node can invent one, and after the last generation it could bring back an old one. */
const BELIEVED_MAX = 1_000_000;

/** Returns the number for a stream, or 0. @param {Pick<Vault, "get">} vault @param {string} stream @returns {Promise<number>} */
export const unopenedGeneration = async (vault, stream) => (await vault.get(TABLE, stream)) ?? 0;

/** Records the MLS group of an unreadable message. @param {Pick<Vault, "get" | "write">} vault @param {string} id */
export async function noteUnopened(vault, id) {
  const { stream, generation } = partsOf(id);
  if (stream.startsWith("g:") && generation <= BELIEVED_MAX && generation > (await unopenedGeneration(vault, stream)))
    await vault.write([{ table: TABLE, key: stream, row: generation }]);
}
