// Eras: keeps the messages of a device when the user's log begins anew, for example after a restore of the cluster.
//
// A new log repeats the messages of its backup, and gives the numbers of the lost ones to new messages. So each stored row
// names its era: the number of logs that this device has followed before. `n` and `seq` are compared only within an era,
// and times between eras. A repeated message moves to the new era. A lost one stays in its own.

import { unreadOf } from "./inbox.js";
import { isSameEra, sharedBy } from "./kinds.js";

/** @import { Conv, Position } from "./rookery.js" */
/** @import { Client } from "./chat.js" */
/** @import { Change, Data } from "./data.js" */
/** @import { Inbox } from "./inbox.js" */
/** @import { Row } from "./kinds.js" */
/** @import { Frame } from "./rules/effects.js" */

/** Disappearing message of an earlier era, with the end of its time on the cluster's clock. @typedef {{ conv: Conv, mid: string, end: number }} Expiring */

/** Longest time of a disappearing message, in milliseconds. */
const TTL_MAX = 30 * 86_400_000;
/** Number of messages that are read at once. */
const PAGE = 500;

/**
 * Drops all positions of the old log, and no message.
 *
 * @param {Client} chat @param {Position & { head: number }} log Start of the new log, and its newest event.
 * @param {AbortSignal} signal Aborted when another tab takes over.
 */
export async function beginEra(chat, { n, epoch, head }, signal) {
  const { data } = chat;
  const { talks, floors, outbox } = data.tables;
  const convs = /** @type {Conv[]} */ ([
    ...new Set([...talks.keys(), ...floors.keys(), ...[...outbox.values()].map(({ conv }) => conv)]),
  ]);
  const newest = await Promise.all(convs.map((conv) => chat.talk(conv).stored({ newestFirst: true, limit: 1 })));
  const recent = await Promise.all(convs.map((conv) => recentWithTtl(chat, conv)));
  if (signal.aborted) return;
  const inbox = chat.inbox();
  settleOutbox(chat, inbox);
  const times = convs.map((conv, i) => Math.max(inbox.talk(conv).at, newest[i][0]?.at ?? 0));
  const latest = times.reduce((a, b) => Math.max(a, b), 0);
  for (const [i, conv] of convs.entries()) {
    const talk = inbox.talk(conv);
    const { readUpTo, delivered, read, past, state, stateAt = latest } = talk;
    Object.assign(
      talk,
      {
        past: { ...past, [data.era]: { at: times[i], readUpTo, delivered, read } },
        pastUnread: unreadOf(talk),
        unread: 0,
        recent: [],
        received: 0,
        readUpTo: 0,
        delivered: 0,
        read: 0,
      },
      state && { state: { ...state, seq: 0 }, stateAt },
    );
    // The socket delivers all that the cluster has, so the store alone has the whole history.
    inbox.put("floors", conv, 0);
  }
  const settled = inbox.changes.flatMap(({ table, row }) => (table === "messages" && row?.ttl_s ? row : []));
  const expiring = [...recent.flat(), ...settled].map(({ conv, mid, at, ttl_s }) => ({
    conv,
    mid,
    end: at + ttl_s * 1_000,
  }));
  inbox.put("self", "expiring", [
    ...new Map([...expiringOf(data), ...expiring].map((each) => [each.mid, each])).values(),
  ]);
  inbox.put("self", "log", { era: data.era + 1, head });
  inbox.put("self", "position", { n, epoch });
  await data.commit(inbox.changes, signal);
}

/** @param {Data} data @returns {Expiring[]} */
const expiringOf = (data) => data.tables.self.get("expiring") ?? [];

/** Returns the disappearing messages that still have their content. @param {Client} chat @param {Conv} conv */
async function recentWithTtl(chat, conv) {
  const talk = chat.talk(conv);
  /** @type {Row[]} */
  const found = [];
  /** @type {Row[]} */
  let page = await talk.storedBefore(undefined, PAGE);
  // The old log has erased those that ended before its newest message.
  const since = (page[0]?.at ?? 0) - TTL_MAX;
  for (; page.length && page[0].at >= since; page = await talk.storedBefore(page.at(-1), PAGE)) {
    found.push(...page.filter(({ ttl_s, erased }) => ttl_s && !erased));
  }
  return found;
}

/**
 * Returns an event `erased` for each message of an earlier era whose time is over: no node erases a message that it has lost.
 * `changes` are stored with these events.
 *
 * @param {Data} data @returns {{ frames: Frame[], changes: Change[] }}
 */
export function overdueErasures(data) {
  const now = Date.now() - data.clockAhead;
  const all = expiringOf(data);
  const frames = all.filter(({ end }) => end <= now).map(({ conv, mid }) => ({ ev: "erased", d: { conv, mid } }));
  return {
    frames,
    changes: frames.length ? [{ table: "self", key: "expiring", row: all.filter(({ end }) => end > now) }] : [],
  };
}

/** Stores the rows of the outbox that have numbers of the old log. Their events may never come. @param {Client} chat @param {Inbox} inbox */
function settleOutbox(chat, inbox) {
  for (const { sealed, ...row } of chat.tables.outbox.values()) {
    if (row.read !== undefined) inbox.read(row.conv, row.read);
    else if (row.mid) {
      chat.emit("confirmed", { ...row, ...sealed });
      inbox.message({ ...row, n: (chat.data.position?.n ?? 0) + 1 });
    } else continue;
    inbox.put("outbox", row.cid);
  }
}

/**
 * Returns the stored row of the message in an event, if an earlier log has delivered it.
 *
 * @param {Client} chat @param {Frame} event @returns {Promise<Row | undefined>}
 */
export async function repeatedRow(chat, { ev, d }) {
  if (!chat.data.era || (ev !== "message" && ev !== "sent")) return;
  const { conv, mid, reply_to: target } = d;
  const key = [conv, target, mid];
  const notes = /** @type {Row[]} */ (
    target ? ((await chat.data.store?.read("notes", { from: key, to: key })) ?? []) : []
  );
  const row = notes[0] ?? (await chat.talk(conv).storedRow(mid));
  return row && !sharedBy(row) && !isSameEra(row, chat.data) ? row : undefined;
}
