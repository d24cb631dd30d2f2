// Chain start: the time at which the user's present device chain began. No earlier message has this chain in its record of readers.
//
// The entries of a chain have no times. So the first device notes the time, and tells it to the devices that ask for all messages.
// The backup has it, too.

import { hashOf } from "../encoding.js";
import { EXTRA } from "./rules.js";

/** @import { Directory } from "../device-directory.js" */
/** @import { Vault } from "../vault.js" */
/** @import { Earlier } from "./rules.js" */
/**
 * `first`: hash of the chain's first entry. `isLocal`: the time is by the clock of this device, which had not read that of the cluster.
 *
 * @typedef {{ first: string, at: number, isLocal?: boolean }} ChainStart
 */

/** Name of a row, and of its setting in the backup. @param {string} first */
const keyOf = (first) => `chain-start ${first}`;

/** @param {Vault} vault @param {ChainStart} row */
const store = (vault, row) => vault.write([{ table: "self", key: keyOf(row.first), row }]);

/** This device has begun a chain. @param {Vault} vault @param {string} entry First entry. */
export const noteChainStart = async (vault, entry) =>
  store(vault, { first: await hashOf(entry), at: Date.now(), isLocal: true });

/** Converts a noted time, and returns the start. The device must be active, so that it knows the cluster's time. @param {Vault} vault @param {Directory} directory @param {string} me */
export async function settleChainStart(vault, directory, me) {
  const row = await presentRow(vault, directory, me);
  if (row?.isLocal) await store(vault, { first: row.first, at: row.at + directory.clock.now() - Date.now() });
  return chainStartOf(vault, directory, me);
}

/**
 * Returns the start of the user's present chain, if this device knows it.
 *
 * @param {Vault} vault @param {Directory} directory @param {string} me @returns {Promise<ChainStart | undefined>}
 */
export async function chainStartOf(vault, directory, me) {
  const row = await presentRow(vault, directory, me);
  return row?.isLocal ? undefined : row;
}

/** @param {Vault} vault @param {Directory} directory @param {string} me @returns {Promise<Earlier[]>} */
export async function chainStartEntries(vault, directory, me) {
  const start = await settleChainStart(vault, directory, me);
  return start ? [{ mid: "~start", kind: EXTRA, body: "", extra: { start } }] : [];
}

/** Takes the start from another device of the user. @param {Vault} vault @param {unknown} value */
export async function takeChainStart(vault, value) {
  const { first, at } = Object(value);
  if (typeof first === "string" && Number.isSafeInteger(at)) await store(vault, { first, at });
}

/** Returns the start as a line of the backup. @param {Vault} vault @param {Directory} directory @param {string} me */
export async function chainStartLines(vault, directory, me) {
  const start = await settleChainStart(vault, directory, me);
  return start ? [{ setting: keyOf(start.first), value: start }] : [];
}

/** Takes the starts among the lines of a backup. @param {Vault} vault @param {readonly { setting?: unknown, value?: any }[]} lines */
export async function takeChainStartLines(vault, lines) {
  for (const { setting, value } of lines) if (setting === keyOf(value?.first)) await takeChainStart(vault, value);
}

/** @param {Vault} vault @param {Directory} directory @param {string} me @returns {Promise<ChainStart | undefined>} */
async function presentRow(vault, directory, me) {
  const own = await directory.known(me);
  return own && vault.get("self", keyOf(await hashOf(own.chain[0])));
}
