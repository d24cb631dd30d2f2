// Archive: everything in a conversation, and messages that are never sent twice. For exports and imports.

import { END, byOrder, isSilent } from "../model/row.js";
import { remove } from "../outbox/rows.js";
import { NEWEST } from "../sources/history.js";

/** @import * as rookery from "../rookery.js" */
/** @import { Talk } from "../conversations/talk.js" */

/** Number of messages that are read at once. */
const PAGE = 200;

/** @type {typeof rookery.allMessages} */
export async function* allMessages(given) {
  const talk = /** @type {Talk} */ (given);
  const { chat, conv } = talk;
  await chat.signedIn;
  const { messages, history, tables } = chat;
  const seen = new Set();
  for (const row of [...tables.outbox.values()].reverse()) {
    if (row.conv !== conv || isSilent(row) || messages.deletions.hasId(row.mid ?? "")) continue;
    if (row.mid) seen.add(row.mid);
    yield talk.project(row);
  }
  for (let start = NEWEST, end = END; ;) {
    const isComplete = !messages.completeFrom(conv);
    const next = await history.extendBack(conv, start, PAGE);
    const entries = (await messages.entriesBetween(conv, next.time, end)).filter(({ row }) => !seen.has(row.mid));
    for (const { row, relations } of entries.sort((a, b) => byOrder(a.row, b.row)).reverse()) {
      seen.add(row.mid);
      yield talk.project(row, relations);
    }
    if (next.time === start.time) return;
    // The clocks of the nodes differ, so the next page can have messages that are newer than the end of this one.
    end = isComplete ? next.time : start.time;
    start = next;
  }
}

/** @type {typeof rookery.sendOnce} */
export async function sendOnce(given, draft, cid) {
  const talk = /** @type {Talk} */ (given);
  const { chat, conv } = talk;
  await chat.signedIn;
  const start = Date.now();
  const message = await talk.post(draft, { cid });
  // No further event tells of a message that the cluster had before.
  const isDeleted = chat.messages.hintedDeletions().has(message);
  if (message.at < start && message.mid && (isDeleted || (await chat.messages.find(conv, message.mid)))) {
    await remove(chat, { cid, conv });
  }
  return message;
}
