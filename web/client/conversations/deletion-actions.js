// Deletion actions: delete a message, clear a conversation or delete it, for the user alone.

import { Refusal, offline } from "../network/http.js";
import { isInterrupted } from "../network/outage.js";
import { loadFiles } from "../media/loaders.js";
import { discard, setState } from "./message-actions.js";
import { contentFieldsIn } from "../model/content-fields.js";
import { DELETE } from "../model/deletion.js";
import { newCid } from "../model/draft.js";
import { fileOf } from "../model/file.js";
import { UNSENT, isSameEra, isSilent } from "../model/row.js";
import { changeOf } from "../outbox/rows.js";

/** @import { Message } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** @import { Deletion } from "../model/deletion.js" */
/** @import { OutboxRow } from "../storage/data.js" */
/** @import { Talk } from "./talk.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "data" | "leader" | "link" | "messages" | "signedIn" | "tables" | "talks"
 *   | "user">} Host
 */

/** Number of the newest messages among which the latest time is looked for. */
const NEWEST = 50;

/** @param {Talk} talk @param {Message} message */
export async function deleteMessage(talk, { mid, conv, change }) {
  if (!mid) throw new Refusal({ code: "bad_request", message: "the message is not sent yet: use `discard`" });
  if (conv !== talk.conv) throw new Refusal({ code: "bad_request", message: `the message belongs to ${conv}` });
  // Each device has its own id for the change of a group.
  if (change) throw new Refusal({ code: "bad_request", message: "a line about a change is no message: use `clear`" });
  await talk.chat.signedIn;
  const { starred = [] } = talk.state;
  if (starred.includes(mid)) changeState(talk, { starred: starred.filter((other) => other !== mid) });
  await publish(talk.chat, { conv, mid });
}

/** Whether the nodes have dropped an own message before its recipient fetched it. @param {Partial<Message>} message */
export const isExpired = ({ mid, refusal }) => !!mid && refusal?.reasonCode === "not_fetched";

/** Messages that are being sent again, so that a second tap sends no second copy. @type {Set<string | undefined>} */
const resending = new Set();

/** Replaces an expired message by a new one with its latest content. @param {Talk} talk @param {Message} message */
export async function sendExpiredAgain(talk, message) {
  const { mid = "", kind, body, replyTo, client, erased } = message;
  if (erased || resending.has(mid) || talk.chat.messages.deletions.hasId(mid)) return;
  resending.add(mid);
  try {
    // The encryption decides anew about the mark for clear text.
    const { unencrypted, ...rest } = Object(client);
    const draft = { ...contentFieldsIn(message), kind, body, replyTo, ...(client && { client: rest }) };
    // A file that the nodes have deleted is uploaded from the copy of the old message.
    if (fileOf(message)) await talk.post(draft, { progress: 0 });
    else void talk.post(draft);
    await deleteMessage(talk, message);
  } finally {
    resending.delete(mid);
  }
}

/** Deletes all messages that this device has received. @param {Talk} talk @param {boolean} remove Whether the conversation leaves the list. */
export async function clear(talk, remove) {
  const { chat, conv } = talk;
  await chat.signedIn;
  const { data } = chat;
  // A new device shows its list shortly before it has a position.
  for await (const link of chat.link) {
    if (data !== chat.data || link.state === "closed") throw offline();
    if (data.position || link.state === "live") break;
    if (isInterrupted(link)) throw offline();
  }
  const { epoch = "", n: position = 0 } = data.position ?? {};
  const { last, received: seq } = talk.summary;
  const shown = talk.view.timeline?.entries.slice(-NEWEST).map(({ row }) => row) ?? [];
  // A page of the history can be ahead of the log.
  const n = Math.max(position, ...[...shown, last].map((row) => (row && isSameEra(row, data) && row.n) || 0));
  const written = [...data.tables.outbox.values()].filter((row) => row.conv === conv && !isSilent(row));
  const stored = await chat.messages.before(conv, NEWEST);
  const at = Math.max(last?.at ?? 0, ...[...shown, ...stored].map((row) => row.at));

  const { starred, pinned, archived, unread } = talk.state;
  if (remove && (pinned || archived || unread))
    changeState(talk, { starred: [], pinned: false, archived: false, unread: undefined });
  else if (starred?.length) changeState(talk, { starred: [] });
  if (remove) {
    talk.write("");
    loadFiles()
      .then(({ filesOf }) => filesOf(chat).keepRecording(conv))
      .catch((error) => console.warn("rookery: cannot delete a recording:", error));
  }
  await Promise.all([
    publish(chat, { conv, epoch, n, at, seq, remove }),
    // A confirmed message may have no place in the log yet. A waiting one stays, so that its recipient gets it.
    ...written.map((row) =>
      row.mid ? publish(chat, { conv, mid: row.mid }) : row.refusal && discard(talk, talk.project(row)),
    ),
  ]);
}

/** Changes settings without waiting for a connection. @param {Talk} talk @param {Record<string, unknown>} changes */
function changeState(talk, changes) {
  setState(talk, changes).catch((error) => console.warn("rookery: cannot remove the stars of messages:", error));
}

/** Stores a deletion. Its message to the other devices comes first, as the record from which the next start can apply it. @param {Host} chat @param {Deletion} deletion */
async function publish(chat, deletion) {
  const { user, data, messages } = chat;
  const content = { kind: DELETE, body: JSON.stringify([deletion]), client: { deletion } };
  /** @type {OutboxRow} */
  const row = { ...content, conv: `u:${user}`, cid: newCid(), from: user, at: Date.now(), seq: UNSENT };
  if (!(await data.commit([changeOf(row)]))) throw offline();
  chat.leader?.submit();
  if (!(await messages.ingest([{ type: "deletion", deletion }]))) throw offline();
  await Promise.all([chat.leader?.purger.run(), chat.talks.idle]);
}
