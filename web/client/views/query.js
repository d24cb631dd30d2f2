// Query: finds messages of this device, newest first. It reads a page only when its caller wants more, and can be cancelled.

import { END, timeOf, timeText } from "../model/row.js";
import { PAGE_MAX } from "../sources/history.js";
import { Projector } from "./projector.js";

/** @import { Conv, Message } from "../rookery.js" */
/** @import { Entry } from "../messages/reader.js" */
/** @import { Row } from "../model/row.js" */
/** @import { History } from "../sources/history.js" */
/** @import { Local } from "./projector.js" */
/** @typedef {Local & { history: History, signedIn: Promise<void> }} Host */
/**
 * @typedef {object} Query
 * @property {Conv} [within] Default: all conversations.
 * @property {"visual" | "file" | "link"} [kind] Reads only the messages that the index has for this kind.
 * @property {(message: Message) => boolean} [matches]
 * @property {AbortSignal} [signal] Ends the query after its present page.
 */
/** Reader of one conversation. No message that it still has is newer than `at`. @typedef {{ conv: Conv, at: number, pages: AsyncIterator<Entry[]> }} Cursor */

/** Number of messages in the first page of a conversation, and in the largest. */
const FIRST_PAGE = 25;
const PAGE = 400;
const DAY = 86_400_000;

/** @param {Host} host @param {Query} query @returns {AsyncGenerator<Message>} */
export async function* findMessages(host, { within, kind, matches = () => true, signal }) {
  await host.signedIn;
  const { messages } = host;
  /** @type {Cursor[]} */
  const cursors = (within ? [within] : messages.conversations).map((conv) => ({
    conv,
    at: within ? Infinity : messages.summary(conv).at,
    pages: kind ? indexedPages(host, conv, kind) : allPages(host, conv),
  }));
  /** Found messages that wait for newer ones of other conversations, oldest first. @type {Message[]} */
  const found = [];
  while (!signal?.aborted && messages === host.messages) {
    const cursor = cursors.reduce((newest, each) => (each.at > newest.at ? each : newest), cursors[0]);
    const isReady = found.length && (within || !cursor || found[found.length - 1].at >= cursor.at);
    if (isReady) yield /** @type {Message} */ (found.pop());
    else if (!cursor) return;
    else {
      const { done, value } = await cursor.pages.next();
      const page = done ? [] : new Projector(host, cursor.conv).projectAll(value);
      if (done) cursors.splice(cursors.indexOf(cursor), 1);
      cursor.at = Math.min(cursor.at, ...page.map(({ at }) => at));
      found.push(...page.filter(matches).reverse());
      found.sort((a, b) => a.at - b.at);
    }
  }
}

/** @param {Host} host @param {Conv} conv */
async function* allPages({ messages }, conv) {
  for (let count = FIRST_PAGE, time = END; ; count = Math.min(2 * count, PAGE)) {
    const rows = await messages.before(conv, count, time);
    if (!rows.length) return;
    yield await messages.withRelations(rows);
    time = timeOf(rows[rows.length - 1].mid);
  }
}

/** Returns the stored messages of a kind, and then those that only the nodes have. @param {Host} host @param {Conv} conv @param {NonNullable<Query["kind"]>} kind */
async function* indexedPages({ messages, history }, conv, kind) {
  /** @type {Set<string>} */
  const seen = new Set();
  for (let hasMore = true; ;) {
    const keys = (await messages.keysOfKind(kind, conv)).filter((key) => !seen.has(`${key}`));
    for (const key of keys) seen.add(`${key}`);
    const times = [...new Set(keys.map(([, place]) => timeOf(place)))].sort();
    while (times.length) yield (await messages.entriesAt(conv, times.splice(-2 * FIRST_PAGE))).reverse();
    const before = messages.completeFrom(conv);
    if (!before || !hasMore) return;
    // The caller can cancel between two requests.
    yield [];
    ({ more: hasMore } = await history.fetch(conv, { ...(before < Infinity && { before }), limit: PAGE_MAX }));
  }
}

/**
 * Returns the id of the first message from a time on, or else of the last one.
 *
 * @param {Host} host @param {Conv} conv @param {number} at
 * @param {(row: Row) => number} [shownAt] For messages that are shown with another time, such as imported ones.
 */
export async function firstMessageFrom({ messages, history }, conv, at, shownAt = (row) => row.at) {
  if (messages.completeFrom(conv)) {
    await history.fetchSince(conv, at).catch(() => {
      // Without a connection, only stored messages are found.
    });
  }
  /** @type {Row | undefined} */
  let found;
  // No message is shown with a later time than that of its row. One of the same day, or an imported one, ends the search.
  for (let time = timeText(Math.max(0, at - 1)), isDone = false; !isDone;) {
    const rows = await messages.after(conv, PAGE, time);
    for (const row of rows.filter((each) => shownAt(each) >= at)) {
      if (!found || shownAt(row) < shownAt(found)) found = row;
      isDone ||= shownAt(row) < Math.max(row.at, at + DAY);
    }
    isDone ||= !rows.length;
    time = timeOf(rows.at(-1)?.mid);
  }
  return (found ?? messages.summary(conv).last)?.mid;
}
