// Extras: all but the readable messages in an answer to another device of the user, such as contacts, erasures and running stories.
//
// An extra has an empty body and an id that no message has. A program that does not know it thus keeps no text of a story.

import { erasuresOf, messagesOf } from "../../client/encryption-port.js";
import { lineOf, rowOf } from "../backup/lines.js";
import { readable, rowOf as copyOf, storeCopies } from "../chat-rows.js";
import { contactRecords } from "../contact-records.js";
import { hashOf } from "../encoding.js";
import { allAudiences } from "./audiences.js";
import { EXTRA, readEarlier } from "./rules.js";

/** @import { ChatPort, Coverage, Row } from "../../client/encryption-port.js" */
/** @import { Line } from "../backup/lines.js" */
/** @import { Directory } from "../device-directory.js" */
/** @import { Vault } from "../vault.js" */
/** @import { Earlier } from "./rules.js" */

/** @param {ChatPort} chat */
const logOf = ({ data }) => ({ epoch: data.position?.epoch, era: data.era });

/** @param {Pick<Row, "conv" | "mid">} row @param {Earlier["extra"]} extra @returns {Earlier} */
const entryOf = ({ mid, conv }, extra) => ({ mid: `${mid} ${conv}`, kind: EXTRA, body: "", extra });

/**
 * Returns all readable messages and their extras, page by page.
 *
 * @param {ChatPort} chat @param {number} now @param {number} [after] Number of the log up to which the asking device has all messages.
 */
export async function* readableWithExtras(chat, now, after = 0) {
  const { era: present = 0 } = chat.data;
  const extraOf = (/** @type {Row} */ row) => {
    const { conv, mid, from, at, seq, n, era = 0, reply_to, client, ttl_s } = row;
    // A device that returns after a long absence can still have the text.
    if (row.erased) return entryOf(row, { erased: { conv, mid, ttl_s } });
    if (row.kind === "mls" && !ttl_s)
      return entryOf(row, { unreadable: { conv, mid, from, at, seq, n, reply_to, client, restores: present - era } });
    const group = row.change && lineOf(row, logOf(chat));
    return group && entryOf(row, { group });
  };
  // A renewal keeps the numbers, so the messages of earlier eras count, too.
  const isWanted = (/** @type {Row} */ { erased, n = 0 }) => !after || !!erased || n > after;
  yield* readable(chat, now, extraOf, isWanted);
  for await (const page of erasuresOf(chat)) yield page.map((erased) => entryOf(erased, { erased }));
  const stories = /** @type {Row[]} */ ((await chat.data.store?.read("stories", { from: "", to: "\uffff" })) ?? []);
  yield stories.filter(({ at, ttl_s = 0 }) => at + ttl_s * 1_000 > now).map((story) => entryOf(story, { story }));
}

/** Returns the keys of all contacts. Devices that differ about a contact have different ids. @param {Directory} directory @param {string} me @returns {Promise<Earlier[]>} */
export async function contactEntries(directory, me) {
  return Promise.all(
    (await contactRecords(directory, me)).map(async (contact) => {
      const mid = `~contact ${contact.contact} ${(await hashOf(JSON.stringify(contact))).slice(0, 16)}`;
      return { mid, kind: EXTRA, body: "", extra: { contact } };
    }),
  );
}

/** @param {Vault} vault @returns {Promise<Earlier[]>} */
export const audienceEntries = async (vault) =>
  (await allAudiences(vault)).map((audience) => ({
    mid: `~audience ${audience.audience}`,
    kind: EXTRA,
    body: "",
    extra: { audience },
  }));

/** Whether an entry is about no message. Only an answer with all messages has such entries. @param {string} mid */
export const isRecordId = (mid) => mid[0] === "~";

export const coverageId = (/** @type {string} */ device) => `~coverage ${device}`;

/** @param {string} device @param {Coverage} coverage @returns {Earlier} */
export const coverageEntry = (device, coverage) => ({
  mid: coverageId(device),
  kind: EXTRA,
  body: "",
  extra: { coverage },
});

/** Stores the placeholder of a message that the other device cannot read either. Returns it if it is new. @param {ChatPort} chat @param {unknown} header */
export async function storePlaceholder(chat, header) {
  const message = readEarlier({ ...Object(header), kind: "text", body: "" });
  if (!message?.conv) return undefined;
  const row = { ...copyOf(message, chat.data.era), kind: "mls" };
  if (messagesOf(chat).deletions.has(row) || (await messagesOf(chat).findAny(row))) return undefined;
  await storeCopies(chat, [row]);
  return row;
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
