// Rules of the journal: which message tells of which recorded call. Pushes and clients up to 0.5.0 do not name the call, so
// the time decides for them.

import { bodyOf } from "../../client/internal.js";

/** @import { CallRecord, Row } from "../../client/internal.js" */
/** Message of the kind `call`. @typedef {Pick<Row, "mid" | "cid" | "from" | "at" | "body">} Line */

/** Time by which a ring can be late, or a clock wrong, in milliseconds. */
export const TOLERANCE = 5_000;

/** Returns the `cid` of the message about a call. Nodes store it once, on whichever way it is sent. @param {string} call */
export const cidOf = (call) => `line-${call}`;

/** Returns the id of the call that a message names. @param {Line} line */
function callIn({ body }) {
  return bodyOf("call", body).call;
}

/** Whether a record of a push is about a call that a tab has heard, too. @param {CallRecord} record @param {CallRecord[]} all */
export const isHeardPush = ({ call, at }, all) =>
  !call && all.some((other) => other.call && other.since <= at && at <= other.at + TOLERANCE);

/**
 * Returns the records that have got their message. A message closes at most one record.
 *
 * @param {CallRecord[]} records All of one conversation. @param {Line[]} lines Its newest messages about calls.
 * @returns {CallRecord[]}
 */
export function closedBy(records, lines) {
  // A line that the user has deleted still takes its message, so that no other record does.
  const waiting = new Set(records.filter(({ line }) => !line).sort((a, b) => b.at - a.at));
  /** @type {CallRecord[]} */
  const closed = [];
  for (const line of [...lines].sort((a, b) => a.at - b.at)) {
    const key = line.cid ?? line.mid;
    const record = !records.some((each) => each.line === key) && recordOf(line, records, waiting);
    if (record && waiting.delete(record)) closed.push({ ...record, state: "closed", line: key });
  }
  return closed;
}

/** @param {Line} line @param {CallRecord[]} records @param {Set<CallRecord>} waiting Newest first. */
function recordOf(line, records, waiting) {
  const call = callIn(line);
  const isOfCaller = (/** @type {CallRecord} */ { from = line.from }) => from === line.from;
  const named = records.find((each) => each.call && (each.call === call || cidOf(each.call) === line.cid));
  if (named && isOfCaller(named)) return named;
  const possible = [...waiting].filter((each) => isOfCaller(each) && !(call && each.call) && each.since <= line.at);
  return possible.find(({ at }) => at <= line.at) ?? possible.at(-1);
}
