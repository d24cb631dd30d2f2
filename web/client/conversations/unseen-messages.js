// Unseen messages of a conversation: translates between their numbers in the summary and the messages of an application.

import { isContent, isSameEra, timeOf } from "../model/row.js";
import { unseenOf } from "../model/summary.js";

/** @import { Message } from "../rookery.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Talk } from "./talk.js" */

/** Number of rows that are read at once. */
const PAGE = 500;

/** Whether the `seq` of a row is one of those in the summary. @param {Talk} talk @param {Row} row */
const isNumbered = ({ chat }, row) => row.from !== chat.user && isContent(row) && isSameEra(row, chat.data);

/** Stores that the user has seen loaded messages. @param {Talk} talk @param {readonly Message[]} [messages] Default: all. */
export async function see(talk, messages) {
  const unseen = unseenOf(talk.summary);
  const rows = messages?.flatMap(({ mid }) => talk.view.timeline?.get(mid)?.row ?? []);
  const seqs = unseen.filter((seq) => rows?.some((row) => row.seq === seq && isNumbered(talk, row)) ?? true);
  if (seqs.length) await talk.chat.messages.ingest([{ type: "seen", conv: talk.conv, seqs }]);
}

/** Returns the oldest unseen message. @param {Talk} talk @returns {Promise<Message | undefined>} */
export async function firstUnseen(talk) {
  const { chat, conv } = talk;
  await chat.signedIn;
  for (const seq of unseenOf(talk.summary)) {
    const row = await findRow(talk, seq);
    if (row?.mid && !row.erased) return talk.find(row.mid);
    // The number has outlasted its message.
    await chat.messages.ingest([{ type: "seen", conv, seqs: [seq] }]);
  }
}

/** The store has no index by `seq`. @param {Talk} talk @param {number} seq */
async function findRow(talk, seq) {
  const isWanted = (/** @type {Row} */ row) => row.seq === seq && isNumbered(talk, row);
  const loaded = talk.view.timeline?.entries.findLast(({ row }) => isWanted(row));
  if (loaded) return loaded.row;
  for (let time; ;) {
    const rows = await talk.chat.messages.before(talk.conv, PAGE, time);
    const row = rows.find(isWanted);
    if (row || !rows.length) return row;
    time = timeOf(rows.at(-1)?.mid);
  }
}
