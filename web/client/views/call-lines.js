// Call lines: show the calls whose caller has sent no message. They follow from the table `calls`, have no `mid`, and never
// leave this device.

import { hasDisappeared } from "../model/call-record.js";
import { project } from "../model/projection.js";

/** @import { Conv, Message } from "../rookery.js" */
/** @import { CallRecord } from "../model/call-record.js" */
/** @import { Context } from "../model/projection.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Local } from "./projector.js" */

/** An unchanged line stays the same object. @type {WeakMap<CallRecord, Message>} */
const lines = new WeakMap();

/** Returns the records that have a line, oldest first. @param {Local} local @param {Conv} [conv] Default: all. */
export function shownCalls({ data, messages }, conv) {
  const now = Date.now() - data.clockAhead;
  return [...data.tables.calls.values()]
    .filter((record) => record.state === "shown" && record.conv === (conv ?? record.conv))
    .filter((record) => !hasDisappeared(record, now) && !messages.deletions.isCleared(record))
    .sort((a, b) => a.at - b.at);
}

/** @param {CallRecord} record @param {Context} context @returns {Message} */
export function callLineOf(record, context) {
  const { key, conv, at, from, outcome, video = null, ms = 0, ttl_s } = record;
  // Without a caller, the line looks like the change of a group.
  const content = from
    ? { from, kind: "call", body: JSON.stringify({ outcome, video, ms }) }
    : { from: context.me, kind: "group", change: { conv, seq: 0, at, by: context.me, change: "call" } };
  const row = /** @type {Row} */ ({ key, conv, at, seq: 0, ttl_s, ...content });
  const line = lines.get(record) ?? { ...project(row, [], context), state: /** @type {const} */ ("received") };
  lines.set(record, line);
  return line;
}

/**
 * Returns messages with the lines that belong between them.
 *
 * @param {Message[]} messages @param {Message[]} calls Lines, oldest first.
 * @param {boolean} isAtStart Whether no older messages exist.
 */
export function withCallLines(messages, calls, isAtStart) {
  const all = calls.length ? [...messages] : messages;
  for (const line of calls) {
    const place = all.findLastIndex(({ at }) => at <= line.at) + 1;
    if (place ? !all[place - 1].gapAfter : isAtStart) all.splice(place, 0, line);
  }
  return all;
}

/** Marks the lines of a conversation as read. @param {Local} local @param {Conv} conv */
export function readCallLines(local, conv) {
  const unread = shownCalls(local, conv).filter(({ isUnread }) => isUnread);
  const changes = unread.map((record) => ({ table: "calls", key: record.key, row: { ...record, isUnread: false } }));
  if (changes.length) void local.data.commit(changes);
}

/** Deletes a line. Returns false for any other message. @param {Local} local @param {Message} message */
export function deleteCallLine({ data }, { key, mid }) {
  const record = !mid && data.tables.calls.get(key);
  if (record) void data.commit([{ table: "calls", key, row: { ...record, state: "closed" } }]);
  return !!record;
}
