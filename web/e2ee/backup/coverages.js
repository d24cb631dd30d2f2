// Coverages: the parts of the user's log of which each device has saved all messages. They close the gaps of other devices.

import { applyCoverage, coverageOf, messagesOf } from "../../client/encryption-port.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Coverage } from "../../client/encryption-port.js" */
/** @import { Wanted } from "../earlier-messages/rules.js" */
/** @import { Parts } from "./backup.js" */
/** @import { Line } from "./lines.js" */

/** Lines of other devices. They are kept, because their segments are read once, and a gap can be stored later. */
const TABLE = "coverages";

/** Returns the present coverage of this device. @param {Parts} parts */
export const presentCoverage = ({ chat }) => coverageOf(messagesOf(chat), chat.data);

/** Returns the line for the coverage of this device. A backup has no unreadable messages. @param {Parts} parts @param {Coverage} coverage @returns {Promise<Line>} */
export async function coverageLine({ chat, device, vault }, coverage) {
  /** Ids of the oldest and the newest unreadable message. @type {Map<Conv, string[]>} */
  const ends = new Map();
  for (const { conv, mid, target } of /** @type {Wanted[]} */ (await vault.all("wanted")))
    if (!target) ends.set(conv, [ends.get(conv)?.[0] ?? mid, mid]);
  const lacking = { ...coverage.lacking };
  for (const [conv, mids] of ends) {
    const rows = await Promise.all(mids.map((mid) => messagesOf(chat).find(conv, mid)));
    const numbers = rows.flatMap((row) => (row?.n && (row.era ?? 0) === chat.data.era ? row.n : []));
    if (numbers.length) lacking[conv] = [...(lacking[conv] ?? []), [Math.min(...numbers) - 1, Math.max(...numbers)]];
  }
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
