// Unread index: an entry for each unread message, by its id. It follows from the rows and the read positions, in their write.
//
// The entries lie in pages, so that neither one new message nor reading thousands needs many requests. The summary has the
// head of each page, from which the list takes its badges.

import { answeredIdOf, concerns } from "../model/concern.js";
import { endOf, hasReceivedSeq, isContent, isMid, isSameEra, placeOf } from "../model/row.js";
import { canBeUnread, isRead, isUnreadAt, isUnseen } from "../model/unread.js";
import { releasedFlagsOf } from "./released-counts.js";
import { isEqual } from "./row-changes.js";
import { KEYS, LAST, readRows } from "./tables.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Summary } from "../model/summary.js" */
/** @import { Entry, PageHead } from "../model/unread.js" */
/** @import { Change } from "../storage/data.js" */
/** @import { Deletions } from "./deletions.js" */
/** @import { MessageReader } from "./reader.js" */
/** @import { Storage } from "./tables.js" */
/** @import { Conversation } from "./update.js" */
/** @typedef {{ conv: Conv, mid: string, entries: Entry[] }} Page */
/** State after `changes`, which are those of one conversation. @typedef {{ data: Storage, stored: MessageReader, changes: Change[], deletions: Deletions, me: string }} State */

const INDEX = "unread";
/** Maximum number of entries in a page. */
const PAGE_MAX = 200;
/** Number of rows that a rebuild reads first, and then at once. */
const [FIRST_ROWS, ROWS] = [16, 500];

/** Sets `unreadPages` of a conversation, and returns the changes of its pages. @param {Conversation} conversation @param {State} state */
export async function indexUnread(conversation, state) {
  const { summary, isOutdated, seen = [] } = conversation;
  const { conv, unreadPages: heads = [] } = summary;
  const written = state.changes.flatMap(({ table, row }) => (table === "messages" && row ? [row] : []));
  // An own message has no entry, but can be the answered one of a reply.
  const own = new Map(written.flatMap((row) => (row.from === state.me ? [[row.mid, row]] : [])));
  const isAffected = affectedBy(conversation, state.changes, own.size > 0);
  const rows = isOutdated ? await readNewestRows(conversation, state) : written;
  const judged = await entriesOf(rows, conversation, state);
  const deleted = state.changes.flatMap(({ table, key }) => (table === "deleted" ? `${key}` : []));

  /** Judged, deleted and seen ids of each page. An empty index has one page without a head. @type {string[][]} */
  const ids = Array.from({ length: heads.length || 1 }, () => []);
  for (const mid of [...judged.keys(), ...deleted, ...(seen === "all" ? [] : seen)]) ids[pageOf(mid, heads)].push(mid);
  const pages = ids.map(async (mids, i) => {
    const head = heads.at(i);
    if (!mids.length && !(head && isAffected(head))) return { heads: head ? [head] : [], changes: [] };
    // A page that is read as a whole needs no request, unless a message in it stays unseen.
    if (head && !mids.length && head.seqs[1] <= summary.readUpTo && !head.unseen && !head.earlier)
      return { heads: [], changes: replacementOf(conv, head, []) };
    const old = head ? await readEntries(state.data, conv, head) : [];
    const byId = new Map(old.map((entry) => [entry.mid, entry]));
    const entries = [...new Set([...byId.keys(), ...mids])].sort().flatMap((mid) => {
      const entry = judged.has(mid) || isOutdated ? withFlagsOf(byId.get(mid), judged.get(mid)) : byId.get(mid);
      return (entry && followed(entry, conversation, own, state)) ?? [];
    });
    const isSame = old.length === entries.length && old.every((entry, i) => isEqual(entry, entries[i]));
    const parts = split(entries).map((part) => ({ conv, mid: part[0].mid, entries: part }));
    return {
      heads: parts.map((part) => headOf(part.entries, summary, state.data.era)),
      changes: isSame ? [] : replacementOf(conv, head, parts),
    };
  });
  const results = await Promise.all(pages);
  const next = results.flatMap((result) => result.heads);
  summary.unreadPages = next.length ? next : undefined;
  return results.flatMap((result) => result.changes);
}

/** Returns the number of the page that has the place of an id. @param {string} mid @param {readonly PageHead[]} heads */
const pageOf = (mid, heads) =>
  Math.max(
    heads.findLastIndex(({ first }) => first <= mid),
    0,
  );

/** Returns a test for the pages that an update can change without writing their rows. @param {Conversation} conversation @param {Change[]} changes @param {boolean} hasOwnRow */
function affectedBy({ base, summary, isOutdated, seen }, changes, hasOwnRow) {
  const hasNewEra = base.past !== summary.past || base.readEra !== summary.readEra;
  const isAll = isOutdated || hasNewEra || changes.some(({ table }) => table === "cuts");
  const moves = [
    [base.readUpTo, summary.readUpTo],
    [base.received, summary.received],
    [base.nodeCount?.upTo ?? 0, summary.nodeCount?.upTo ?? 0],
  ].filter(([from, to]) => from !== to);
  return (/** @type {PageHead} */ { seqs: [lowest, highest], replies, unseen }) =>
    isAll ||
    moves.some((move) => highest > Math.min(...move) && lowest <= Math.max(...move)) ||
    (hasOwnRow && replies > 0) ||
    (seen === "all" && unseen > 0);
}

/** Returns the entry for each message of another user, by its id. Undefined for one that needs none. @param {Row[]} rows @param {Conversation} conversation @param {State} state */
async function entriesOf(rows, { base, summary, isOutdated }, { data, stored, me }) {
  const received = rows.filter((row) => row.from !== me && isContent(row));
  const targetOf = (/** @type {Row} */ row) => {
    // Pages of read messages need no further reads.
    const target = canBeUnread(row, me, data) && !isRead(row, summary, data.era) && answeredIdOf(row);
    return target && isMid(target) ? target : undefined;
  };
  const known = new Map(rows.map((row) => [row.mid, row]));
  const missing = received.flatMap((row) => targetOf(row) ?? []).filter((mid) => !known.has(mid));
  for (const row of await stored.findAll(missing.map((mid) => /** @type {Row} */ ({ conv: summary.conv, mid }))))
    if (row) known.set(row.mid, row);
  const flagsOf = isOutdated ? releasedFlagsOf(base, data) : undefined;
  /** @param {Row} row @returns {Entry} */
  const entryOf = (row) => {
    const { mid = "", n, seq, era, at, ttl_s } = row;
    const target = targetOf(row);
    const answered = target ? known.get(target) : undefined;
    return {
      ...{ mid, n, seq, at },
      ...(era && { era }),
      ...(ttl_s && { ttl_s }),
      ...(concerns(row, me, answered) ? { concerns: true } : target && !answered && { answered: target }),
      ...flagsOf?.(row),
    };
  };
  return new Map(received.map((row) => [row.mid ?? "", canBeUnread(row, me, data) ? entryOf(row) : undefined]));
}

/** The flags of a message outlast each change of its row, even a restore. @param {Entry | undefined} old @param {Entry | undefined} entry */
const withFlagsOf = (old, entry) =>
  entry && old?.concerns ? { isSeen: old.isSeen, isSkipped: old.isSkipped, ...entry, concerns: true } : entry;

/**
 * Returns an entry after an update. Undefined if it leaves the index.
 *
 * @param {Entry} old @param {Conversation} conversation @param {ReadonlyMap<string | undefined, Row>} own Written messages of the user.
 * @param {State} state @returns {Entry | undefined}
 */
function followed(old, { summary, seen, isReadHere }, own, { data, deletions, me }) {
  const { conv } = summary;
  if (deletions.has({ conv, mid: old.mid, n: old.n, era: old.era, at: old.at })) return;
  let entry = old;
  const answered = own.get(entry.answered ?? "");
  if (answered)
    entry = { ...entry, answered: undefined, concerns: concerns({ conv, reply_to: answered.mid }, me, answered) };
  if (entry.concerns && (seen === "all" || seen?.includes(entry.mid))) entry = { ...entry, isSeen: true };
  if (!isRead(entry, summary, data.era)) return entry;
  const isSkipped = entry.concerns && !entry.isSeen && (entry.isSkipped || isReadHere);
  return isSkipped ? { ...entry, isSkipped } : undefined;
}

/** Divides entries into pages of equal size. @param {Entry[]} entries */
function split(entries) {
  const size = Math.ceil(entries.length / Math.ceil(entries.length / PAGE_MAX));
  const parts = [];
  for (let start = 0; start < entries.length; start += size) parts.push(entries.slice(start, start + size));
  return parts;
}

/** @param {Conv} conv @param {PageHead | undefined} old @param {Page[]} pages @returns {Change[]} */
const replacementOf = (conv, old, pages) => [
  ...(old && pages.every(({ mid }) => mid !== old.first) ? [{ table: INDEX, key: [conv, old.first] }] : []),
  ...pages.map((row) => ({ table: INDEX, key: KEYS.unread(row), row })),
];

/** @param {Entry[]} entries @param {Summary} summary @param {number} present Present era. @returns {PageHead} */
function headOf(entries, summary, present) {
  const unread = entries.filter((entry) => isUnreadAt(entry, summary, present));
  const isEarlier = (/** @type {Entry} */ { era = 0 }) => !!summary.past?.[era];
  const seqs = entries.map(({ seq }) => seq);
  const end = Math.min(...entries.map(endOf));
  return {
    first: entries[0].mid,
    seqs: [Math.min(...seqs), Math.max(...seqs)],
    firstUnread: unread.at(0)?.mid,
    count: unread.filter((entry) => isEarlier(entry) || entry.seq > (summary.nodeCount?.upTo ?? 0)).length,
    earlier: unread.filter(isEarlier).length,
    mentions: unread.filter((entry) => entry.concerns).length,
    unseen: entries.filter((entry) => isUnseen(entry, summary, present)).length,
    replies: entries.filter((entry) => entry.answered).length,
    end: end < Infinity ? end : undefined,
  };
}

/** Returns the newest rows, back to a page in which no message can have an entry. @param {Conversation} conversation @param {State} state */
async function readNewestRows({ base, summary }, { data, changes, me }) {
  const { conv, unreadPages = [] } = summary;
  if (conv === `u:${me}`) return [];
  const skipped = [...(base.skipped ?? []), ...unreadPages.flatMap(({ unseen, seqs }) => (unseen ? seqs[0] : []))];
  const firstSkipped = Math.min(...skipped);
  const isSettled = (/** @type {Row} */ row) =>
    isRead(row, summary, data.era) && !(isSameEra(row, data) && row.seq >= firstSkipped);
  /** @type {Row[]} */
  const rows = [];
  for (let to = LAST, limit = FIRST_ROWS; ; limit = ROWS) {
    const page = await readRows(
      data,
      "messages",
      { from: [conv, ""], to: [conv, to], limit, newestFirst: true },
      changes,
    );
    rows.push(...page);
    const numbered = page.filter((row) => isContent(row) && hasReceivedSeq(row, me));
    if (page.length < limit || (numbered.length && numbered.every(isSettled))) return rows;
    to = placeOf(page[limit - 1]);
  }
}

/** @param {Storage} data @param {import("./tables.js").Range} range */
async function entriesIn(data, range) {
  const pages = /** @type {Page[]} */ (/** @type {unknown} */ (await readRows(data, INDEX, range)));
  return pages.flatMap(({ entries }) => entries);
}

/** Returns the entries of a page. @param {Storage} data @param {Conv} conv @param {PageHead} head */
export const readEntries = (data, conv, { first }) => entriesIn(data, { from: [conv, first], to: [conv, first] });

/** Returns the entries of some messages, by their ids. @param {Storage} data @param {Conv} conv @param {readonly string[]} mids */
export async function findEntries(data, conv, mids) {
  const sorted = [...mids].sort();
  const [from, to] = [sorted[0], sorted[sorted.length - 1]].map((mid) => [conv, mid]);
  const found = await Promise.all([
    entriesIn(data, { from: [conv, ""], to: from, limit: 1, newestFirst: true }),
    sorted.length > 1 ? entriesIn(data, { from, to }) : [],
  ]);
  return new Map(found.flat().map((entry) => [entry.mid, entry]));
}

/** Returns the heads of a summary without the messages that have disappeared by `now`. @param {Storage} data @param {Summary} summary @param {number} now */
export async function headsAt(data, summary, now) {
  const heads = (summary.unreadPages ?? []).map(async (head) => {
    if ((head.end ?? Infinity) > now) return [head];
    const entries = (await readEntries(data, summary.conv, head)).filter((entry) => endOf(entry) > now);
    return entries.length ? [headOf(entries, summary, data.era)] : [];
  });
  return (await Promise.all(heads)).flat();
}
