// Notices about spare keys: their uses and changes that the user of this device has not seen. Pure rules.

import { isSpare, readEntry } from "../device-chain.js";

/** @import { SpareNotice } from "../seal.js" */
/** Last sign-in by a spare key, as the nodes report it. @typedef {{ name: string, used_at?: number | null, used_by?: string | null }} Use */
/**
 * State that the user has seen: the first entry and the length of the chain, and the time of the last sign-in.
 * `isLost`: the chain has replaced one with spare keys.
 *
 * @typedef {{ first: string, entries: number, usedAt: number, isLost?: boolean }} Seen
 */

/** @param {readonly Use[]} uses */
export const lastUse = (uses) => Math.max(0, ...uses.map((use) => use.used_at ?? 0));

/**
 * @param {readonly string[]} chain @param {readonly Use[]} uses @param {Seen} seen @param {string} own Name of this device.
 * @returns {SpareNotice[]}
 */
export function noticesOf(chain, uses, seen, own) {
  /** @type {SpareNotice[]} */
  const notices = seen.isLost ? [{ event: "lost" }] : [];
  for (const { verb, device, signatures } of chain.slice(seen.entries).map(readEntry)) {
    const signer = signatures[signatures.length - 1].device;
    if (signer === own) continue;
    if (isSpare(device)) notices.push({ event: verb === "add" ? "added" : "removed", name: device, device: signer });
    else if (isSpare(signer) && device !== own) notices.push({ event: "used", name: signer, device });
  }
  // The holder of a code can read the backup without an entry in the chain.
  for (const { name, used_at: at, used_by: device } of uses) {
    const isKnown = notices.some((each) => each.event === "used" && each.name === name && each.device === device);
    if (at && at > seen.usedAt && !isKnown) notices.push({ event: "used", name, device: device ?? undefined });
  }
  return notices;
}
