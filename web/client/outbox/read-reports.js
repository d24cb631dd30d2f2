// Read reports: rows of the outbox that say up to which message the user has read. Runs in the tab with the socket.

import { owedReadOf, totalOf } from "../model/summary.js";
import { changeOf, removalOf, reportOf } from "./rows.js";

/** @import { Rules } from "../rules/rules.js" */
/** @import { OutboxRow } from "../storage/data.js" */
/** @import { TabHost } from "./host.js" */
/** Connection of the tab. @typedef {{ rules: Rules, run(input: (rules: Rules) => unknown): unknown }} Wire */

/** Marks messages as read, and tells the nodes. @param {TabHost} chat @param {Wire} wire @param {OutboxRow} row @param {AbortSignal} signal */
export function sendReport({ data, messages, requests }, wire, row, signal) {
  const { conv, cid, read: seq = 0 } = row;
  // A request counts as read only on this device, until it is accepted.
  const isWithheld = requests.has(conv);
  const isDone = () => isWithheld && requests.has(conv) && data.tables.outbox.get(cid)?.read === seq;
  messages
    .ingest([{ type: "read", conv, seq }], { signal, more: () => (isDone() ? [removalOf(row)] : []) })
    .catch((error) => console.warn("rookery: cannot mark messages as read:", error));
  if (!isWithheld) wire.run((rules) => rules.read(conv, seq));
}

/** Adds the reports that a restore has left unconfirmed, with the numbers of the new log. @param {TabHost} chat @param {AbortSignal} [signal] */
export async function reportOwedReads({ data, messages }, signal) {
  // A report would also mark the lost messages as read.
  const owing = messages.summaries.filter((summary) => owedReadOf(summary) && !totalOf(summary, "earlier"));
  for (const { conv } of owing) {
    const more = () => [changeOf(reportOf(data, conv, owedReadOf(messages.summary(conv))))];
    await messages.ingest([{ type: "duties", conv, duties: { owedRead: undefined } }], { signal, more });
  }
}

/** Returns the changes that remove the reports which a node has confirmed. @param {TabHost} chat @param {Wire} [wire] */
export const confirmedReports = ({ data }, wire) =>
  [...data.tables.outbox.values()]
    .filter(({ conv, read }) => read !== undefined && wire?.rules.isReported(conv, read))
    .map(removalOf);
