// Eras: keeps the messages of a device when the user's log begins anew, for example after a restore of the cluster.
//
// A new log repeats the messages of its backup, and gives the numbers of the lost ones to new messages. So each stored row
// names its era: the number of logs that this device has followed before. `n` and `seq` are compared only within an era,
// and times between eras. A repeated message moves to the new era. A lost one stays in its own.

import { isSameEra, sharedBy } from "../model/row.js";
import { removalOf, unreportedRead } from "../outbox/rows.js";
import { endedEpochChange } from "../storage/forks.js";
import { UNBROKEN_LOG, holeChanges, holesOf } from "./holes.js";

/** @import { Position } from "../rookery.js" */
/** @import { Input } from "../messages/inputs.js" */
/** @import { MessageStore } from "../messages/store.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Frame } from "../rules/effects.js" */
/** @import { Data, OutboxRow } from "../storage/data.js" */
/** @import { Host } from "./host.js" */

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
  if (signal.aborted) return;
  // These rows have numbers of the old log. Their events may never come.
  const numbered = [...outbox.values()].filter(({ mid, read }) => mid || read !== undefined);
  const sent = numbered.filter(({ mid }) => mid);
  for (const { sealed, ...row } of sent) host.emit("confirmed", { ...row, ...sealed });
  const stateAt = [...messages.summaries, ...newest.flat(), ...sent].reduce(
    (latest, { at }) => Math.max(latest, at),
    0,
  );
  /** @type {Input[]} */
  const ends = convs.map((conv, i) => ({
    type: "era",
    conv,
    at: newest[i][0]?.at ?? 0,
    stateAt,
    unreported: unreportedRead(data, conv),
  }));
  // The new hole takes over those that have no gaps yet.
  const open = holesOf(data).open.filter(({ era }) => era === data.era);
  const after = Math.min(data.position?.n ?? n, ...open.map((hole) => hole.after));
  const unloaded = Object.fromEntries([
    ...open.flatMap((hole) => Object.entries(hole.unloaded ?? {})),
    ...messages.summaries.flatMap(({ conv, unloaded: ranges }) => (ranges?.length ? [[conv, ranges]] : [])),
  ]);
  const more = () => [
    ...numbered.filter(({ mid }) => !mid).map(removalOf),
    // A restored log keeps its numbers, and can have dropped entries that this device has never seen.
    ...holeChanges(data, { after, upTo: n, era: data.era + 1, unloaded }),
    ...(n > (data.position?.n ?? n) ? [{ table: "self", key: UNBROKEN_LOG }] : []),
    endedEpochChange(data),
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
