// Extras: contacts, changes of groups, erasures and running stories, which a new device gets with the earlier messages of its user.
//
// An extra has an empty body and an id that no message has. A program that does not know it thus keeps no text of a story.

import { messagesOf } from "../../client/encryption-port.js";
import { lineOf, rowOf } from "../backup/lines.js";
import { readable, storeCopies } from "../chat-rows.js";
import { contactRecord } from "../contact-records.js";
import { hashOf } from "../encoding.js";
import { EXTRA } from "./rules.js";

/** @import { ChatPort, Row } from "../../client/encryption-port.js" */
/** @import { Line } from "../backup/lines.js" */
/** @import { Directory } from "../device-directory.js" */
/** @import { Earlier } from "./rules.js" */

/** @param {ChatPort} chat */
const logOf = ({ data }) => ({ epoch: data.position?.epoch, era: data.era });

/** @param {Row} row @param {Earlier["extra"]} extra @returns {Earlier} */
const entryOf = ({ mid, conv }, extra) => ({ mid: `${mid} ${conv}`, kind: EXTRA, body: "", extra });

/** Returns all readable messages and all extras, page by page. @param {ChatPort} chat @param {number} now */
export async function* readableWithExtras(chat, now) {
  yield* readable(chat, now, (row) => {
    // A device that returns after a long absence can still have the text.
    if (row.erased) return entryOf(row, { erased: { conv: row.conv, mid: row.mid } });
    const group = row.change && lineOf(row, logOf(chat));
    return group && entryOf(row, { group });
  });
  const stories = /** @type {Row[]} */ ((await chat.data.store?.read("stories", { from: "", to: "\uffff" })) ?? []);
  yield stories.filter(({ at, ttl_s = 0 }) => at + ttl_s * 1_000 > now).map((story) => entryOf(story, { story }));
}

/** Returns the keys of all contacts. Devices that differ about a contact have different ids. @param {Directory} directory @param {string} me @returns {Promise<Earlier[]>} */
export async function contactEntries(directory, me) {
  const rows = [...(await directory.rows()).values()].filter(({ user }) => user !== me);
  return Promise.all(
    rows.map(contactRecord).map(async (contact) => {
      const mid = `~contact ${contact.contact} ${(await hashOf(JSON.stringify(contact))).slice(0, 16)}`;
      return { mid, kind: EXTRA, body: "", extra: { contact } };
    }),
  );
}

/** Stores the change of a group. Returns its conversation. @param {ChatPort} chat @param {Line} line */
export async function storeGroupChange(chat, line) {
  const row = rowOf(line, logOf(chat));
  if (!row?.change || messagesOf(chat).deletions.has(row)) return undefined;
  await storeCopies(chat, [row]);
  return row.conv;
}

/**
 * Reports a story as the event `story`, for the application that keeps stories. Its author can have erased it since the
 * answer was written, so the nodes are asked first.
 *
 * @param {ChatPort} chat @param {Pick<Earlier, "mid" | "conv" | "from" | "body">} story
 */
export async function reportStory(chat, story) {
  const header = await chat.call("GET /v1/messages/{mid}", { mid: story.mid }).catch((error) => {
    if (error.retry) throw error;
  });
  // Not as a frame: a node can send any frame.
  if (header && !header.erased) chat.share({ story: { ...header, seen: undefined, ...story } });
}
