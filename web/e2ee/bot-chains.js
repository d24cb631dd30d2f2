// Chains of bots: the name of the first device tells what a bot may read. Pure rules: no storage and no network.
//
// A *writer* is a bot that only writes in groups. Members encrypt nothing of a group for it. The chain alone grants access,
// because nodes can invent a profile.

/** @import { ChainRow } from "./device-directory.js" */

const FIRST_DEVICE = /\nadd (writer|bot)-[0-9a-f]{24} /;

/** Returns the access of a bot. Undefined for a person. @param {Pick<ChainRow, "chain">} [row] @returns {"write" | "read" | undefined} */
export function accessOf(row) {
  const [, name] = FIRST_DEVICE.exec(row?.chain[0] ?? "") ?? [];
  return name ? (name === "writer" ? "write" : "read") : undefined;
}

/** @param {Pick<ChainRow, "chain">} [row] */
export const isWriter = (row) => accessOf(row) === "write";

/** Whether this chain, or one before it, is that of a writer. Such a user gets no earlier message of a group. @param {ChainRow} [row] */
export const hasBeenWriter = (row) => isWriter(row) || !!row?.followsWriter;
