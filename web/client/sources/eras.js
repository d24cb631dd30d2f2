// Eras: keeps the messages of a device when the user's log begins anew, for example after a restore of the cluster.
//
// A new log repeats the messages of its backup, and gives the numbers of the lost ones to new messages. So each stored row
// names its era: the number of logs that this device has followed before. `n` and `seq` are compared only within an era,
// and times between eras. A repeated message moves to the new era. A lost one stays in its own.

import { isSameEra, sharedBy, timeOf } from "../model/row.js";
import { removalOf, unreportedRead } from "../outbox/rows.js";
import { holeChanges } from "./holes.js";

/** @import { Conv, Position } from "../rookery.js" */
/** @import { Input } from "../messages/inputs.js" */
/** @import { MessageStore } from "../messages/store.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Frame } from "../rules/effects.js" */
/** @import { Change, Data, OutboxRow } from "../storage/data.js" */
/** @import { Host } from "./host.js" */

/** Disappearing message of an earlier era, with the end of its time on the cluster's clock. @typedef {{ conv: Conv, mid: string, end: number }} Expiring */

/** Longest time of a disappearing message, in milliseconds. */
const TTL_MAX = 30 * 86_400_000;
/** Number of messages that are read at once. */
const PAGE = 500;

/**
 * Drops all positions of the old log, and no message.
 *
 * @param {Pick<Host, "data" | "messages" | "emit">} host
 * @param {Position & { head: number }} log Start of the new log, and its newest event.
 * @param {AbortSignal} signal Aborted when another tab takes over.
 */
export async function beginEra(host, { n, epoch, head }, signal) {
  const { data, messages } = host;
  const { outbox } = data.tables;
  const convs = [...new Set([...messages.conversations, ...[...outbox.values()].map(({ conv }) => conv)])];
  const newest = await Promise.all(convs.map((conv) => messages.before(conv, 1)));
  const recent = await Promise.all(convs.map((conv) => recentWithTtl(messages, conv)));
  if (signal.aborted) return;
  // These rows have numbers of the old log. Their events may never come.
  const numbered = [...outbox.values()].filter(({ mid, read }) => mid || read !== undefined);
  const sent = numbered.filter(({ mid }) => mid);
  for (const { sealed, ...row } of sent) host.emit("confirmed", { ...row, ...sealed });
  const stateAt = [...messages.summaries, ...newest.flat(), ...sent].reduce(
    (latest, { at }) => Math.max(latest, at),
    0,
  );
  const expiring = [...recent.flat(), ...sent].flatMap(({ conv, mid, at, ttl_s }) =>
    ttl_s ? { conv, mid, end: at + ttl_s * 1_000 } : [],
  );
  /** @type {Input[]} */
  const ends = convs.map((conv, i) => ({
    type: "era",
    conv,
    at: newest[i][0]?.at ?? 0,
    stateAt,
    unreported: unreportedRead(data, conv),
  }));
  const more = () => [
    ...numbered.filter(({ mid }) => !mid).map(removalOf),
    {
      table: "self",
      key: "expiring",
      row: [...new Map([...expiringOf(data), ...expiring].map((each) => [each.mid, each])).values()],
    },
    // A restored log keeps its numbers, and can have dropped entries that this device has never seen.
    ...holeChanges(data, { after: data.position?.n ?? n, upTo: n, era: data.era + 1 }),
    { table: "self", key: "log", row: { era: data.era + 1, head } },
    { table: "self", key: "position", row: { n, epoch } },
  ];
  await messages.ingest([...numbered.map((row) => lastInputOf(row, data)), ...ends], { signal, more });
}

/** Returns the event that the old log owes for a row of the outbox. @param {OutboxRow} row @param {Data} data @returns {Input} */
function lastInputOf(row, { position }) {
  if (row.read !== undefined) return { type: "read", conv: row.conv, seq: row.read };
  return { type: "event", frame: { ev: "sent", n: (position?.n ?? 0) + 1, d: row } };
}

/** @param {Data} data @returns {Expiring[]} */
const expiringOf = (data) => data.tables.self.get("expiring") ?? [];

/** Returns the disappearing messages that still have their content. @param {MessageStore} messages @param {Conv} conv */
async function recentWithTtl(messages, conv) {
  /** @type {Row[]} */
  const found = [];
  let page = await messages.before(conv, PAGE);
  // The old log has erased those that ended before its newest message.
  const since = (page[0]?.at ?? 0) - TTL_MAX;
  for (; page.length && page[0].at >= since; page = await messages.before(conv, PAGE, timeOf(page.at(-1)?.mid))) {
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

/**
 * Returns the stored row of the message in an event, if an earlier log has delivered it.
 *
 * @param {MessageStore} messages @param {Data} data @param {Frame} event @returns {Promise<Row | undefined>}
 */
export async function repeatedRow(messages, data, { ev, d }) {
  if (!data.era || (ev !== "message" && ev !== "sent")) return;
  const row = await messages.findAny({ conv: d.conv, mid: d.mid, reply_to: d.reply_to });
  return row && !sharedBy(row) && !isSameEra(row, data) ? row : undefined;
}
