// Group size: the numbers of devices at which the encryption of a group changes. Pure rules: no storage and no network.

/** @import { GroupSize } from "./seal.js" */
/** Largest number of devices of each size. @typedef {{ usual: number, large: number }} SizeLimits */

/** Older clients encrypt only for groups of the usual size. @type {SizeLimits} */
export const SIZE_LIMITS = { usual: 500, large: 2_048 };

/**
 * Returns the size of a group. Older clients count each user as at least one device.
 *
 * @param {number} users @param {number} devices @param {SizeLimits} limits @returns {GroupSize}
 */
export function sizeOf(users, devices, { usual, large }) {
  if (devices > large) return "too-large";
  return Math.max(users, devices) > usual ? "large" : "usual";
}
