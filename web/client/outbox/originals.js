// Originals: photos and videos with `askFirst` that the outbox has not prepared yet.
//
// A tab of 0.5.0 would upload such a file without a question, so `media/files.js` hides the content from it. As the leader,
// that tab refuses the row as lost. A newer tab takes the socket from it, and its dispatcher takes that refusal back.

import { parse } from "../model/row.js";

/** @import { OutboxRow } from "../storage/data.js" */
/** @import { Host, TabHost } from "./host.js" */

/** Whether the file of a message is still such an original. @param {{ kind?: string, body?: string, progress?: number }} message */
export const hasOriginal = ({ kind, body, progress }) =>
  kind === "media" && progress !== undefined && !!parse(body)?.consents;

/** Whether a tab of 0.5.0 has refused a row because it cannot see the original. @param {OutboxRow} row */
export const isWronglyLost = (row) => row.refusal?.reasonCode === "file_lost" && hasOriginal(row);

/** Takes the socket back from an older tab, as soon as no tab is busy. An open page of 0.6.0 links with this name. @param {Host & Partial<Pick<TabHost, "tabs">>} chat */
export const ensurePreparingLeader = (chat) => chat.tabs?.claimFromOlder?.();
