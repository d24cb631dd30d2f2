// Merge: decides between two forms of one message. The result depends neither on their order nor on repetitions.

import { isErasable, isSilent, isUnencrypted, isUnreadable, stripped } from "../model/row.js";

/** @import { Row } from "../model/row.js" */

/** Content that a later form never replaces by a lower one. @param {Row} row */
function rankOf(row) {
  if (!isErasable(row)) return 4;
  if (row.erased) return 3;
  if (isUnreadable(row)) return 0;
  // Another device can know that clear text is older than the encryption.
  return isUnencrypted(row) ? 1 : 2;
}

/** Whether a row has numbers of a later log. The list of a node can give a row without `n`. @param {Row} row @param {Row} other */
const hasNewerNumbers = (row, other) =>
  ((row.era ?? 0) - (other.era ?? 0) || Number(row.n !== undefined) - Number(other.n !== undefined)) > 0;

/**
 * Returns the form to store: the highest content, with the numbers of the newest era. Between contents of one rank the stored
 * one stays, so that no repetition replaces a text.
 *
 * @param {Row | undefined} stored @param {Row} incoming @returns {Row}
 */
export function merge(stored, incoming) {
  if (!stored) return merge(incoming, incoming);
  // An admin can have invented a shared message, which has the number 0. Only its erasure counts against another form.
  if ((stored.n === 0) !== (incoming.n === 0)) {
    const [shared, proved] = stored.n === 0 ? [stored, incoming] : [incoming, stored];
    return merge(proved, shared.erased && !isSilent(proved) ? stripped(proved) : proved);
  }
  const [content, other] = rankOf(incoming) > rankOf(stored) ? [incoming, stored] : [stored, incoming];
  const { n, seq, era } = hasNewerNumbers(incoming, stored) ? incoming : stored;
  const row = { ...content, n, seq, era };
  // Only the device that has sent a message knows these fields.
  for (const name of /** @type {const} */ (["cid", "key", "refusal"])) {
    if (other[name] !== undefined && row[name] === undefined) Object.assign(row, { [name]: other[name] });
  }
  return row.erased && !isSilent(row) ? stripped({ ...row, ttl_s: row.ttl_s ?? other.ttl_s }) : row;
}
