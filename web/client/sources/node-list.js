// Node list: the nodes' list of conversations, with which a new device begins.

import { HINTS } from "../messages/deletions.js";
import { readDeletion } from "../model/deletion.js";
import { expiredRanges } from "../model/ranges.js";
import { isSilent, stripped } from "../model/row.js";
import { positionOf } from "../rules/reorder.js";
import { PAGE_MAX } from "./history.js";
import { holeChanges } from "./holes.js";

/** @import { Calls, Conv } from "../rookery.js" */
/** @import { Deletions } from "../messages/deletions.js" */
/** @import { Listed } from "../messages/inputs.js" */
/** @import { Deletion } from "../model/deletion.js" */
/** @import { Row } from "../model/row.js" */
/** @import { History } from "./history.js" */
/** @import { Host } from "./host.js" */
/** @typedef {Calls["GET /v1/conversations"]["ok"]["conversations"][number]} NodeEntry */

/** Number of pages in which settings and deletions are looked for. */
const SETTINGS_PAGES = 10;

/**
 * Loads the conversation list. A device without a position begins there. Another one takes only the marks: its own
 * messages are older and more complete than those of the cluster.
 *
 * @param {Host & { history: History }} host
 */
export async function loadConversations(host) {
  const { data, messages, user } = host;
  /** @type {string | undefined} */
  let cursor;
  let start;
  const isFirst = !data.position;
  let at = Date.now();
  do {
    const page = await host.call("GET /v1/conversations", { limit: PAGE_MAX, cursor });
    if (!start) await loadSettings(host, page.epoch ?? undefined);
    start ??= page;
    cursor = page.cursor;
    const deletions = messages.hintedDeletions(page.epoch ?? undefined);
    const withDeletions = deletions.conversations;
    const completeFrom = start.n + 1;
    const inputs = page.conversations.map((entry) => {
      const conv = /** @type {Conv} */ (entry.conv);
      // A conversation without a readable message keeps its place in the list.
      at = entry.last?.at ?? at - 1;
      const input = listedOf(entry, deletions);
      if (!isFirst && messages.summary(conv).at) return input;
      const first = startOf(entry, at, data.era, deletions);
      // The cluster also counts the messages that are deleted or have disappeared.
      const mayHaveGone = !isFirst || withDeletions.has(conv) || !!entry.last?.ttl_s;
      return { ...input, start: { ...first, mayHaveGone, ...(isFirst && conv !== `u:${user}` && { completeFrom }) } };
    });
    await host.unseal(inputs.flatMap((input) => input.start?.last ?? []));
    // The encryption takes an old erased message for the trace of a story, which is never the last one.
    for (const input of inputs) if (input.start?.last?.erased) input.start.last = stripped(input.start.last);
    const requests = await host.requests.find(inputs.map(({ conv }) => conv));
    const people = page.conversations.flatMap(({ conv, name, avatar }) =>
      name || avatar ? { table: "people", key: conv.slice(2), row: { name, avatar, at: 0 } } : [],
    );
    if (!(await messages.ingest(inputs, { more: () => [...people, ...requests] }))) return;
  } while (cursor);
  if (!start.epoch || data.position) return;
  const hole = holeChanges(data, { after: 0, upTo: start.n, era: data.era, isStart: true });
  await data.commit([...hole, { table: "self", key: "position", row: positionOf(start.n, start.epoch, start.mark) }]);
}

/** Senders get no read receipt for cleared messages. @param {NodeEntry} entry @param {Deletions} deletions @returns {Listed} */
function listedOf({ conv, title, received, read_up_to: readUpTo, delivered, read, expired }, deletions) {
  const cleared = Math.min(deletions.presentCut(conv)?.seq ?? 0, received);
  const marks = { received, readUpTo: Math.max(readUpTo, cleared), delivered, read };
  return { type: "listed", conv: /** @type {Conv} */ (conv), title, marks, expired: expiredRanges(expired) };
}

/** @param {NodeEntry} entry @param {number} at @param {number} era @param {Deletions} deletions @returns {NonNullable<Listed["start"]>} */
function startOf({ conv, last: given, unread, received }, at, era, deletions) {
  const last = /** @type {Row | null} */ (given && { ...given, era });
  if (last && !deletions.has(last)) return { at, unread, last };
  // The last message of a large group can be missing for a moment.
  const isCleared = last ? deletions.isCleared(last) : received <= (deletions.presentCut(conv)?.seq ?? 0);
  const isRemoved = (!!last || isCleared) && deletions.isRemoved(conv);
  return { at: isRemoved ? 0 : at, unread: isCleared ? 0 : unread, deletedLast: last?.mid };
}

/** Loads the settings and deletions of all conversations. They are silent messages to oneself. @param {Host & { history: History }} host @param {string} [epoch] */
async function loadSettings(host, epoch) {
  const { data, messages, user } = host;
  const conv = /** @type {Conv} */ (`u:${user}`);
  const isFirst = !data.position;
  /** @type {Deletion[]} */
  const hints = [];
  for (
    let pages = 0, before;
    pages < SETTINGS_PAGES && before !== 0 && (isFirst || messages.completeFrom(conv));
    pages++
  ) {
    /** @type {{ limit: number, before?: number }} */
    const range = { limit: PAGE_MAX, before };
    const page = await host.call("GET /v1/conversations/{conv}/messages", { conv, ...range });
    if (data !== host.data) return;
    const silent = /** @type {Row[]} */ (page.messages).filter(isSilent);
    hints.push(...silent.flatMap((row) => readDeletion(row.client?.deletion, row, epoch) ?? []));
    // A hint can be about a message of the same page.
    if (isFirst && hints.length) await data.commit([{ table: "self", key: HINTS, row: [...hints] }]);
    await host.history.store(conv, range, page);
    before = page.more ? (page.next ?? 0) : 0;
  }
}
