// Poll: the closing and the votes that count. Pure rules, whose result does not depend on the order of arrival.

import { bodyOf } from "./content-parser.js";
import { byOrder, isBefore, isUnencrypted } from "./row.js";

/** @import { Row } from "./row.js" */

export const VOTE = ".vote";
/** Kind of the silent message that ends the voting. */
export const CLOSE_POLL = ".close-poll";

/** Whether a message claims to come from an admin. Nodes refuse this claim of any other member of a group. @param {Row} row */
export const claimsAdmin = ({ conv, client }) => client?.as_admin === true && conv[0] === "g";

/** A closing is from the author or an admin, and clear text closes no encrypted poll. @param {Row} closing @param {Row} poll */
const isValidClosing = (closing, poll) =>
  closing.kind === CLOSE_POLL &&
  (closing.from === poll.from || claimsAdmin(closing)) &&
  (!isUnencrypted(closing) || isUnencrypted(poll));

/**
 * Returns the first valid closing of a poll, and the last vote of each user before it.
 *
 * @param {Row} poll @param {readonly Row[]} relations
 * @returns {{ closing?: Row, votes: Row[] }}
 */
export function tallyOf(poll, relations) {
  if (bodyOf("poll", poll.body).closed) return { votes: [] };
  const closing = relations.filter((relation) => isValidClosing(relation, poll)).sort(byOrder)[0];
  const inTime = relations.filter((vote) => vote.kind === VOTE && !(closing && isBefore(closing, vote))).sort(byOrder);
  return { closing, votes: [...new Map(inTime.map((vote) => [vote.from, vote])).values()] };
}
