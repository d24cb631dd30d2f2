// Originals: photos and videos with `askFirst` that the outbox has not prepared yet.
//
// A tab of 0.5.0 would upload such a file without a question, so `media/files.js` hides the content from it. As the leader,
// that tab refuses the row as lost. It therefore loses the socket, and the next dispatcher takes its refusal back.

import { parse } from "../model/row.js";

/** @import { OutboxRow } from "../storage/data.js" */
/** @import { Host, TabHost } from "./host.js" */

/** Time in which the tab with the socket answers, in milliseconds. */
const ANSWER_WAIT = 1_000;

/** Whether the file of a message is still such an original. @param {{ kind?: string, body?: string, progress?: number }} message */
export const hasOriginal = ({ kind, body, progress }) =>
  kind === "media" && progress !== undefined && !!parse(body)?.consents;

/** Whether a tab of 0.5.0 has refused a row because it cannot see the original. @param {OutboxRow} row */
export const isWronglyLost = (row) => row.refusal?.reasonCode === "file_lost" && hasOriginal(row);

/** Takes the socket from a tab that cannot prepare originals. @param {Host & Partial<Pick<TabHost, "tabs" | "requestFromLeader">>} chat */
export async function ensurePreparingLeader(chat) {
  if (chat.leader || !chat.tabs) return;
  const answer = await chat.requestFromLeader?.(["prepares", {}], ANSWER_WAIT).catch(() => {
    // The next line handles a missing answer.
  });
  if (answer !== true) await chat.tabs.claim(true);
}

/** The same for the originals of earlier pages: a reload passes the socket to another tab. @param {Parameters<typeof ensurePreparingLeader>[0]} chat */
export function resumeOriginals(chat) {
  if ([...chat.data.tables.outbox.values()].some(hasOriginal)) void ensurePreparingLeader(chat);
}
