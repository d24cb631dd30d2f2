// Coverages: the parts of the user's log of which each device has saved all messages. They close the gaps of other devices.

import { applyCoverage, coverageOf, coveredBy, messagesOf, without } from "../../client/encryption-port.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Coverage } from "../../client/encryption-port.js" */
/** @import { Wanted } from "../earlier-messages/rules.js" */
/** @import { Parts } from "./backup.js" */
/** @import { Line } from "./lines.js" */

/** Lines that this device has read. They are kept, because their segments are read once, and a gap can be stored later. */
const TABLE = "coverages";
/** Number of a conversation's unreadable messages that each get a gap at their own place. More of them share one. */
const EXACT_MAX = 16;

/** Returns the present coverage of this device. @param {Parts} parts */
export const presentCoverage = ({ chat }) => coverageOf(messagesOf(chat), chat.data);

/** Returns the line for the coverage of this device. A backup has no unreadable messages. @param {Parts} parts @param {Coverage} coverage @returns {Promise<Line>} */
export async function coverageLine({ chat, device, vault }, coverage) {
  /** Ids of the unreadable messages, oldest first. @type {Map<Conv, string[]>} */
  const unreadable = new Map();
  for (const { conv, mid, target } of /** @type {Wanted[]} */ (await vault.all("wanted")))
    if (!target) (unreadable.get(conv) ?? unreadable.set(conv, []).get(conv))?.push(mid);
  const lacking = { ...coverage.lacking };
  for (const [conv, mids] of unreadable) {
    const isExact = mids.length <= EXACT_MAX;
    const read = isExact ? mids : [mids[0], mids[mids.length - 1]];
    const rows = await Promise.all(read.map((mid) => messagesOf(chat).find(conv, mid)));
    const numbers = rows.flatMap((row) => row?.n ?? []);
    if (!numbers.length) continue;
    /** @type {[number, number][]} */
    const ranges = isExact ? numbers.map((n) => [n - 1, n]) : [[Math.min(...numbers) - 1, Math.max(...numbers)]];
    lacking[conv] = [...(lacking[conv] ?? []), ...ranges];
  }
  // This line replaces the device's last one. An old copy of its profile can lack messages that the device has saved since.
  const last = await vault.get(TABLE, device.device);
  for (const [conv, ranges] of Object.entries(lacking))
    lacking[conv] = without(ranges, coveredBy(chat.data, last, conv));
  return { coverage: device.device, ...coverage, lacking };
}

/** @param {Parts} parts @param {Line} line */
export const keepCoverage = ({ vault }, line) => vault.write([{ table: TABLE, key: line.coverage, row: line }]);

/** Closes gaps after all segments are read. @param {Parts} parts @param {boolean} isIntact Whether none was damaged. */
export async function applyCoverages({ chat, vault }, isIntact) {
  /** @type {Line[]} */
  const lines = await vault.all(TABLE);
  if (isIntact) for (const line of lines) await applyCoverage(messagesOf(chat), chat.data, line);
  else if (lines.length) await vault.write(lines.map(({ coverage }) => ({ table: TABLE, key: coverage })));
}
