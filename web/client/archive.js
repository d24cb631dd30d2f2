// Archive: everything in a conversation, and messages that are never sent twice. For exports and imports.

import { Deletions } from "./deletion/rules.js";
import { isBefore, isSilent, placeOf } from "./kinds.js";

/** @import * as rookery from "./rookery.js" */
/** @import { Row } from "./kinds.js" */
/** @import { Talk } from "./talk.js" */

/** Number of messages that are read at once. */
const PAGE = 200;

/** @type {typeof rookery.allMessages} */
export async function* allMessages(talk) {
  const history = /** @type {Talk} */ (talk);
  await history.chat.signedIn;
  /** @type {Row | undefined} */
  let oldest;
  const seen = new Set();
  for (const row of [...history.chat.tables.outbox.values()].reverse()) {
    if (row.conv !== history.conv || isSilent(row) || new Deletions(history.chat.data).hasId(row.mid ?? "")) continue;
    if (row.mid) seen.add(row.mid);
    yield history.project(row);
  }
  for (;;) {
    const rows = (await history.rowsBefore(oldest, PAGE)).filter(({ mid }) => !seen.has(mid));
    if (!rows.length) return;
    rows.sort((a, b) => (isBefore(a, b) ? 1 : -1));
    for (const row of rows) {
      seen.add(row.mid);
      yield history.project(row);
    }
    oldest = rows.reduce((first, row) => (placeOf(row) < placeOf(first) ? row : first));
  }
}

/** @type {typeof rookery.sendOnce} */
export async function sendOnce(talk, draft, cid) {
  const history = /** @type {Talk} */ (talk);
  const { chat, conv } = history;
  await chat.signedIn;
  const start = Date.now();
  const message = await history.post(draft, { cid });
  // No further event tells of a message that the cluster had before.
  const isDeleted = new Deletions(chat.data, { withHints: true }).has(message);
  if (message.at < start && message.mid && (isDeleted || (await history.storedRow(message.mid)))) {
    await chat.data.commit([{ table: "outbox", key: cid, conv }]);
  }
  return message;
}
