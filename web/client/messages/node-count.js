// Node count: the number of unread messages that the nodes' list gives a new device, in place of rows that it has not loaded.
// Nothing is subtracted from it. It ends as a whole when these rows are stored. Each function changes a summary.

/** @import { Row } from "../model/row.js" */
/** @import { Summary } from "../model/summary.js" */

/** All messages from one on are stored, or will come with the log. @param {Summary} summary @param {number} seq */
export function noteLoaded(summary, seq) {
  const { nodeCount } = summary;
  if (nodeCount && seq <= nodeCount.lacksUpTo) summary.nodeCount = { ...nodeCount, lacksUpTo: seq - 1 };
}

/** A message is erased or deleted. Without its number, it can be a counted one. @param {Summary} summary @param {string} me @param {Pick<Row, "seq"> & Partial<Row>} [row] */
export function noteGone(summary, me, row) {
  const { nodeCount } = summary;
  if (!nodeCount || (row && (row.from === me || row.seq <= nodeCount.after || row.seq > nodeCount.upTo))) return;
  summary.nodeCount = { ...nodeCount, mayHaveGone: true };
}

/** Ends the count if the device lacks no unread message. @param {Summary} summary @param {number} completeFrom */
export function endNodeCount(summary, completeFrom) {
  const { nodeCount, readUpTo } = summary;
  if (nodeCount && (!completeFrom || nodeCount.lacksUpTo <= readUpTo)) summary.nodeCount = undefined;
}

/** Whether the count can be too high, so that the device must load its messages. @param {Summary} summary */
export const isNodeCountOutdated = ({ nodeCount, readUpTo }) =>
  !!nodeCount && (nodeCount.mayHaveGone || nodeCount.after < readUpTo);
