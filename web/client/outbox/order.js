// Order: which messages wait for the upload of an earlier file, with the option `keepOrder`.

import { isSilent, parse } from "../model/row.js";

/** @import { OutboxRow } from "../storage/data.js" */

/** Size of the largest file for which later messages wait, in bytes. */
const AWAITED_MAX = 5_000_000;

/** Whether later messages wait for a row that is uploading. @param {OutboxRow} row */
export function keepsItsPlace(row) {
  const { id, size, prepare, compress, result } = Object(parse(row.body));
  // A forwarded file needs no upload, and a photo or a video may still shrink.
  const isLarge = !id && (!!result || !(prepare || compress)) && size > AWAITED_MAX;
  return !isSilent(row) && !isLarge;
}

/** Whether a message keeps its place behind files. Calls, reactions, settings and keys do not. @param {OutboxRow} row */
export const waitsForFiles = (row) => !isSilent(row) && row.kind !== "call" && !row.urgent;
