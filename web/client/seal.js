// Seal: the places where the application's encryption gets the content of messages, and gives it back.

import { CONTENT_FIELDS, contentFieldsIn, withoutContentFields } from "./model/content-fields.js";
import { DELETE } from "./model/deletion.js";

/** @import { Events, Seal } from "./rookery.js" */
/** @import { Client } from "./chat.js" */
/** @import { Row } from "./model/row.js" */
/** @import { Event } from "./outbox/stages.js" */
/** @import { Frame } from "./rules/effects.js" */
/** @import { OutboxRow } from "./storage/data.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "data" | "emit" | "leader" | "link" | "messages" | "options" | "share" | "user">} Host
 */
/** Event of the log with its data, or a message of the history without `ev`. @typedef {{ entry: Row | Frame, ev?: string, row: any }} Item */

/** Number of messages and events that the encryption gets at once. */
const BATCH_MAX = 256;

/** Content in place of a message that only the encryption itself needs. A kind with a dot is not shown. */
const HIDDEN = { kind: ".sealed", body: "" };

/** Only the encryption can give a message these fields, not a node. */
const SEALED_FIELDS = [...CONTENT_FIELDS, "e", "unknown", "change", "audience", "formerKeys"];

/** Age from which an erased message that this device has never had can be a story: a day, less the difference of clocks. */
const STORY_OVER = 23 * 3_600_000;

/** Encrypts a message of the outbox. Undefined if the end of the chat has interrupted this. @param {Host} chat @param {OutboxRow} row @returns {Promise<Event | undefined>} */
export async function encrypt(chat, row) {
  const { data, options } = chat;
  const { conv, cid, kind = "", body = "" } = row;
  try {
    const closed = await /** @type {Seal} */ (options.seal).close(conv, { kind, body, ...contentFieldsIn(row) }, cid);
    // Also an unchanged content is stored: the retries of this connection must repeat it.
    return {
      is: "ready",
      sealed: withoutContentFields(closed),
      isClear: CONTENT_FIELDS.some((name) => name in closed),
    };
  } catch (error) {
    if (!chat.leader || chat.data !== data) return;
    const { message: reason = error, reasonCode = "not_encrypted", isDowngrade, limit, proxyStatus } = Object(error);
    const message = `the message was not encrypted: ${reason}`;
    return { is: "refused", fault: { code: "unavailable", reasonCode, message, isDowngrade, limit, proxyStatus } };
  }
}

/**
 * Decrypts received messages in their order. A message that cannot be decrypted stays as it is.
 *
 * The event `opening` has the messages for the next calls of `Seal.open`, so that the encryption can decrypt them together.
 * The encryption can keep copies of contents. The event `confirmed` has an own message as the nodes have it, and `erased`
 * the id of a message whose copies must be deleted. `regrouped` has a change of a group, and `placed` an own message to a
 * group, both in the order of the log. `deleted` has the ids of messages that the user has deleted, and `discarded` the
 * encrypted body of a message that is not sent. `erasedInGroup` has the whole event `erased`, `adding` the members that the
 * user is about to add on this device, and `removedMembers` those that the user has removed here.
 *
 * @param {Host} chat
 * @param {(Row | Frame)[]} received Messages, or events of the log.
 * @param {boolean} [areRows] Whether all are messages. A node can give a message the fields of an event.
 */
export async function open(chat, received, areRows) {
  const items = received.map((entry) => {
    const { ev, d: row = entry } = /** @type {Frame} */ (areRows ? {} : entry);
    return { entry, ev, row };
  });
  for (const batch of batchesOf(items)) {
    await openMessages(chat, batch);
    await notifyOfEvents(chat, batch);
  }
}

/** Divides events where the encryption must have handled the earlier ones before it decrypts the next. @param {Item[]} items */
function* batchesOf(items) {
  let start = 0;
  let hasEvents = false;
  for (const [i, { ev, row }] of items.entries()) {
    // Such a message can ask for earlier ones, whose erasures and places decide the answer.
    const mayAsk = row?.kind === ".mls" && !row.reply_to;
    if (i - start === BATCH_MAX || items[i - 1]?.ev === "group" || (mayAsk && hasEvents)) {
      yield items.slice(start, i);
      start = i;
      hasEvents = false;
    }
    hasEvents ||= ev === "erased" || ev === "sent";
  }
  yield items.slice(start);
}

/** @param {Host} chat @param {Item[]} batch */
async function openMessages(chat, batch) {
  const { options, data, user } = chat;
  // A message to oneself also arrives as `sent`.
  const items = batch.filter(({ ev, row }) => !ev || ev === "sent" || (ev === "message" && row.from !== user));
  /** @type {Item[]} */
  const erased = [];
  /** @type {Map<Row, Events["message"]>} */
  const sealed = new Map();
  for (const item of items) {
    const { ev, row } = item;
    // The outbox has the content. A node must not get any other message past the encryption by naming a `cid`.
    const written = ev === "sent" && data.tables.outbox.get(row.cid ?? "");
    if (written) {
      const [opened] = (await notify(chat, "confirmed", { ...row, ...written.sealed, from: user })) ?? [];
      row.audience = Object(opened).audience;
      continue;
    }
    for (const name of SEALED_FIELDS) delete row[name];
    if (row.erased) erased.push(item);
    else if (row.kind || row.body) sealed.set(row, { ...row, from: ev === "sent" ? user : (row.from ?? user) });
  }
  await Promise.all(erased.map((item) => empty(chat, item)));
  if (!options.seal) return;
  if (sealed.size > 1) {
    await deliver(chat, "opening", [...sealed.values()]).catch(() => {
      // Each message then makes its own attempt, and reports its failure.
    });
  }
  for (const [row, message] of sealed) {
    try {
      Object.assign(row, (await options.seal.open(message)) ?? HIDDEN);
    } catch (error) {
      // A closed chat stores nothing, and gets the message again at its next start.
      if (chat.link.value.state !== "closed") console.warn("rookery: cannot decrypt a message:", error);
      // Only a deletion that the encryption has accepted counts.
      if (row.kind === DELETE) Object.assign(row, HIDDEN);
    }
  }
}

/** The encryption does not check an erased message, so it must have no content. @param {Host} chat @param {Item} item */
async function empty(chat, { entry, ev, row }) {
  delete row.kind;
  delete row.body;
  if (!(await isTrace(chat, row))) return;
  // Entries of the log cannot be left out, but they can be empty.
  if (ev) Object.assign(entry, { ev: "none" });
  else row.kind = ".erased";
}

/** Emits the events of each kind together, so that one write can store their consequences. @param {Host} chat @param {Item[]} batch */
async function notifyOfEvents(chat, batch) {
  const rowsOf = (/** @type {string} */ kind) => batch.filter(({ ev }) => ev === kind).map(({ row }) => row);
  const isInGroup = (/** @type {Row} */ { conv }) => conv[0] === "g";
  const events = {
    placed: rowsOf("sent").filter(isInGroup),
    erased: rowsOf("erased").map(({ mid }) => mid),
    erasedInGroup: rowsOf("erased").filter(isInGroup),
    // A repeated change has no line in the conversation, so it must explain no reader.
    regrouped: batch.flatMap(({ entry, ev, row }) =>
      ev === "group" && !chat.messages.isRepetition({ ...row, n: entry.n }) ? row : [],
    ),
  };
  for (const [event, values] of Object.entries(events))
    await Promise.all(values.map((value) => notify(chat, event, value)));
}

/**
 * Tells the encryption of an event of the log, and waits until it has stored the consequences. After the acknowledgement, no
 * node sends the event again.
 *
 * @param {Host} chat @param {string} event @param {unknown} value
 */
export function notify(chat, event, value) {
  return deliver(chat, event, value).catch((error) =>
    console.warn(`rookery: the encryption cannot store the event ${event}:`, error),
  );
}

/** Like `notify`, but rejects if the encryption fails. Both return its results. @param {Host} chat @param {string} event @param {unknown} value */
export async function deliver(chat, event, value) {
  await chat.options.seal?.ready;
  /** @type {Promise<unknown>[]} */
  const tasks = [];
  chat.emit(event, value, (/** @type {Promise<unknown>} */ task) => tasks.push(task));
  return Promise.all(tasks);
}

/**
 * Whether an erased message is probably the trace of a story. Nodes do not tell the kind of an erased message, and stories
 * were never a part of the conversation.
 *
 * @param {Host} chat @param {Row} row
 */
async function isTrace(chat, { conv, at, mid = "", cid = "" }) {
  if (conv[0] !== "u") return false;
  if (!cid.includes("-story-") && at > Date.now() - STORY_OVER) return false;
  // A known message must lose its content.
  return !(await chat.messages.find(conv, mid));
}
