// Tab record: a tab's part in the record of announced messages. It notes its own notifications, and what the user has seen.

import { attention } from "../ui/attention.js";
import { ALL_CHATS, ANNOUNCED, Announced } from "./announced.js";
import { reachability } from "./reachability.js";

/** @import { Client } from "../../client/internal.js" */
/** @import { Conv, Message } from "../../client/rookery.js" */
/** @import { Heard } from "./announced.js" */

/** Shortest time between two records of what the user has seen, in milliseconds. */
const SEEN_EVERY = 1_000;

/** Reads the record of one chat. @param {Client} chat @param {Conv} conv */
export async function readAnnounced({ data }, conv) {
  const read = async (/** @type {string} */ key) =>
    (data.isClosed ? undefined : await data.store?.read(ANNOUNCED, { from: key, to: key })) ?? [];
  const rows = /** @type {[string, Heard][]} */ ((await Promise.all([conv, ALL_CHATS].map(read))).flat());
  return new Announced(rows, data.position?.epoch);
}

/** Whether the user has heard of a message: just before leaving the tab, or by a push while it was frozen. @param {Client} chat @param {Message} message */
export async function isAnnounced(chat, { conv, mid }) {
  if (!mid || reachability.value !== "on") return false;
  const upTo = (await readAnnounced(chat, conv)).upTo(conv);
  return upTo > 0 && ((await chat.messages.find(conv, mid))?.n ?? Infinity) <= upTo;
}

/** Records a notification of this tab. @param {Client} chat @param {Conv} conv @param {Heard} heard */
export async function recordNotification({ data }, conv, heard) {
  if (!data.isClosed) await data.commit([{ table: ANNOUNCED, key: conv, row: [conv, heard] }]);
}

/** Records all that this device receives while the user attends to it. Chats that stay unread are no news then. @param {Client} chat */
export function recordSeen(chat) {
  /** Newest position that the user has seen. @type {Heard | undefined} */
  let seen;
  /** @type {Heard | undefined} */
  let stored;
  let timer = 0;
  const store = () => {
    clearTimeout(timer);
    timer = 0;
    if (seen && seen !== stored) void storeSeen(chat, (stored = seen)).catch(console.warn);
  };
  const note = () => {
    // Without a connection, the position can be behind that of the service worker, or belong to an earlier log.
    if (reachability.value !== "on" || chat.link.value.state !== "live") return;
    seen = chat.data.position;
    timer ||= window.setTimeout(store, SEEN_EVERY);
  };
  for (const source of [chat.conversations, chat.link, reachability]) source.subscribe(() => attention.value && note());
  attention.subscribe((isAttended) => {
    note();
    if (!isAttended) store();
  });
}

/** Stores the row of all chats, and deletes the rows that it makes needless. @param {Client} chat @param {Heard} seen */
async function storeSeen({ data }, { n, epoch }) {
  if (data.isClosed || epoch !== data.position?.epoch) return;
  // A hidden page can freeze at any moment, so the write does not wait for the read.
  await data.commit([{ table: ANNOUNCED, key: ALL_CHATS, row: [ALL_CHATS, { n, epoch }] }]);
  if (data.isClosed) return;
  const rows = /** @type {[string, Heard][]} */ ((await data.store?.read(ANNOUNCED, { from: "", to: "\uffff" })) ?? []);
  const needless = rows.filter(([key, row]) => key !== ALL_CHATS && row.epoch === epoch && row.n <= n);
  if (needless.length && !data.isClosed) await data.commit(needless.map(([key]) => ({ table: ANNOUNCED, key })));
}
