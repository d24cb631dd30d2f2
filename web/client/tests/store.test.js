// Tests of the message store with hostile events, and with the data of earlier releases. `tests/orders` has the races.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../tests/support/eventually.js";
import { isNodeCountOutdated } from "../messages/node-count.js";
import { migrate } from "../migrations/migration.js";
import { placeOf, timeText } from "../model/row.js";
import { emptySummary, firstUnreadOf, isMentioned, unreadOf } from "../model/summary.js";
import { reportOwedReads } from "../outbox/read-reports.js";
import { unreportedRead } from "../outbox/rows.js";
import { History } from "../sources/history.js";
import { ListCompletion } from "../sources/list-completion.js";
import { ShownSummaries } from "../views/shown-summaries.js";
import { storedMessages } from "./stored-messages.js";

const conv = "g:lake";
const rowOf = (n, more) => {
  const at = n * 1_000;
  return { conv, mid: timeText(at).padEnd(26, "0"), n, seq: n, at, from: "bob", kind: "text", body: `${n}`, ...more };
};
const changeOf = (row) => ({ table: "messages", key: [conv, placeOf(row)], row });

test("a node can hide no change of a group, by its number or by a message in its place", async () => {
  const { messages, event, receive } = storedMessages();
  await receive(rowOf(1));
  const change = { conv, seq: 2, at: 2_000, by: "bob" };
  await event("group", { ...change, change: "updated", title: "Sea" }, 2);
  await event("group", { ...change, change: "added", users: ["mallory"] }, 3);
  await messages.ingest([{ type: "page", conv, rows: [rowOf(1, { mid: timeText(1_000).padEnd(26, "1"), n: 3 })] }]);
  const lines = (await messages.after(conv, 9)).map((row) => row.change?.change ?? row.body);
  assert.deepEqual(lines, ["1", "updated", "added"]);
});

test("an erasure counts for a message that arrives after it, and for its edit", async () => {
  const { data, messages, event } = storedMessages();
  const row = rowOf(1);
  await event("erased", { conv, mid: row.mid }, 3);
  await messages.ingest([row, rowOf(2, { kind: ".edit", reply_to: row.mid })].map((row) => ({ type: "copy", row })));
  assert.deepEqual([(await messages.find(conv, row.mid)).body, messages.summary(conv).last.erased], [undefined, true]);
  assert.deepEqual([...data.tables.purges.values()], [{ conv, mid: row.mid, cause: "erased" }]);
});

test("the badge of 0.4.0 stays, and becomes exact with an older page", async () => {
  const { data, messages, event } = storedMessages();
  const rows = [1, 2, 3, 4, 5, 6].map((n) => rowOf(n));
  const summary = { ...emptySummary(conv), at: 1, unread: 3, received: 6, readUpTo: 3, last: rows[5] };
  const stored = [
    { table: "talks", key: conv, row: summary },
    { table: "floors", key: conv, row: 3 },
  ];
  await data.commit([...stored, ...rows.slice(2).map(changeOf)]);
  await event("read", { conv, seq: 4 }, 7);
  assert.equal(unreadOf(messages.summary(conv)), 3);
  await messages.ingest([{ type: "page", conv, rows: rows.slice(0, 2), from: 0, to: 3 }]);
  assert.equal(unreadOf(messages.summary(conv)), 2);
  assert.deepEqual([messages.summary(conv).unread, messages.summary(conv).recent], [0, []]);
});

test("the last message that 0.4.0 had only in its list is stored, and gets its edit", async () => {
  const { data, messages } = storedMessages();
  const last = rowOf(1);
  const edit = rowOf(2, { kind: ".edit", reply_to: last.mid, body: "edited" });
  await data.commit([
    { table: "talks", key: conv, row: { ...emptySummary(conv), at: 1, last } },
    { table: "notes", key: [conv, last.mid, edit.mid], row: edit },
  ]);
  await migrate(messages, data, new AbortController().signal);
  assert.deepEqual([(await messages.find(conv, last.mid)).body, messages.summary(conv).last.body], ["1", "edited"]);
});

const mention = { client: { mentions: ["ann"] } };

/** Returns a store that has received some rows, with a function that begins a log of `head` entries. */
async function beforeRestore(...rows) {
  const stored = storedMessages();
  const { data, messages } = stored;
  await stored.receive(...rows);
  const restore = (head, unreported) =>
    messages.ingest([{ type: "era", conv, at: 0, stateAt: 0, unreported }], {
      more: () => [{ table: "self", key: "log", row: { era: data.era + 1, head } }],
    });
  const badge = () => [unreadOf(messages.summary(conv)), isMentioned(messages.summary(conv))];
  return { ...stored, restore, badge };
}

test("repeated and lost messages count once over two restores, with their mentions", async () => {
  const rows = [rowOf(1), rowOf(2), rowOf(3, mention), rowOf(4)];
  const { messages, event, receive, restore, badge } = await beforeRestore(...rows);
  await restore(2);
  await receive(rows[0]);
  assert.deepEqual(badge(), [4, true]);
  await restore(2);
  await receive(rows[0], rows[1]);
  assert.deepEqual(badge(), [4, true]);
  await event("erased", { conv, mid: rows[2].mid }, 3);
  await messages.ingest([{ type: "deletion", deletion: { conv, mid: rows[3].mid } }]);
  assert.deepEqual(badge(), [2, false]);
});

test("a lost message stays unread after a repeated read, and not after a new one", async () => {
  const { event, receive, restore, badge } = await beforeRestore(rowOf(1));
  await event("read", { conv, seq: 1 }, 2);
  await receive(rowOf(3, { seq: 2 }));
  await restore(4);
  await receive(rowOf(1));
  await event("read", { conv, seq: 1 }, 2);
  await receive(rowOf(9, { n: 3, seq: 2 }));
  assert.deepEqual(badge(), [2, false]);
  await event("read", { conv, seq: 2 }, 4);
  assert.deepEqual(badge(), [0, false]);
});

test("a badge that 0.6.0 has carried over a restore counts no repeated message twice", async () => {
  const { data, receive, restore, badge } = await beforeRestore(rowOf(1), rowOf(2));
  await restore(1);
  const past = { 0: { at: 2_000, readUpTo: 0, delivered: 0, read: 0 } };
  await data.commit([
    { table: "talks", key: conv, row: { ...emptySummary(conv), at: 2_000, past, pastUnread: 2 } },
    { table: "unread", key: [conv, rowOf(1).mid] },
  ]);
  await receive(rowOf(1));
  assert.deepEqual(badge(), [2, false]);
});

test("an unconfirmed read outlasts two restores, and covers no message that has taken a lost number", async () => {
  const { data, messages, receive, restore } = await beforeRestore(rowOf(1), rowOf(2), rowOf(3));
  await messages.ingest([{ type: "read", conv, seq: 3 }]);
  await restore(2, 3);
  await receive(rowOf(1), rowOf(2));
  await restore(2);
  await receive(rowOf(1), rowOf(9, { n: 2, seq: 2 }));
  await reportOwedReads({ data, messages });
  assert.deepEqual([unreportedRead(data, conv), messages.summary(conv).owedRead], [1, undefined]);
});

test("after a restore, no report is sent for a cleared chat, or beside a lost unread message", async () => {
  for (const [readUpTo, unreported] of [
    [2, undefined],
    [1, 1],
  ]) {
    const { data, messages, receive, restore } = await beforeRestore(rowOf(1), rowOf(2));
    await messages.ingest([{ type: "read", conv, seq: readUpTo }]);
    await restore(1, unreported);
    await receive(rowOf(1));
    await reportOwedReads({ data, messages });
    assert.equal(unreportedRead(data, conv), 0);
  }
});

test("a deleted message leaves the badge even if a purge has removed its row first", async () => {
  const rows = Array.from({ length: 300 }, (_, i) => rowOf(i + 1, i === 1 && mention));
  const { data, messages, badge } = await beforeRestore();
  await messages.ingest([{ type: "page", conv, rows }]);
  await data.commit([{ ...changeOf(rows[1]), row: undefined }]);
  assert.deepEqual(badge(), [300, true]);
  await messages.ingest([{ type: "deletion", deletion: { conv, mid: rows[1].mid } }]);
  assert.deepEqual(badge(), [299, false]);
});

test("the marks of 0.7.0 for seen and skipped mentions are converted", async () => {
  const { data, messages } = storedMessages();
  const rows = Array.from({ length: 60 }, (_, i) => rowOf(i + 1, mention));
  const counts = { received: 60, readUpTo: 58, countedUpTo: 0, recent: [59, 60], mentions: [59, 60] };
  const summary = { ...emptySummary(conv), at: 1, ...counts, seen: [59], skipped: [2] };
  await data.commit([{ table: "talks", key: conv, row: summary }, ...rows.map(changeOf)]);
  await migrate(messages, data, new AbortController().signal);
  for (const { mid } of [rows[1], rows[59]]) {
    assert.equal(await messages.firstUnseen(conv), mid);
    await messages.ingest([{ type: "seen", conv, mids: [mid] }]);
  }
  assert.deepEqual([await messages.firstUnseen(conv), unreadOf(messages.summary(conv))], [undefined, 2]);
});

test("in a store without locks, the index is derived again only after a release has moved the position", async (t) => {
  const { data, messages, badge } = await beforeRestore(rowOf(1, mention), rowOf(2));
  const restart = () => data.load().then(() => migrate(messages, data, new AbortController().signal));
  await restart();
  await data.commit([{ table: "self", key: "position", row: { n: 2, epoch: "e" } }]);
  const write = t.mock.method(data.store, "write").mock;
  await restart();
  assert.equal(write.callCount(), 0);
  const position = { table: "self", key: "position", row: ["position", { n: 3, epoch: "e" }] };
  await data.store.write([changeOf(rowOf(1, { erased: true })), position]);
  await restart();
  assert.deepEqual(badge(), [1, false]);
});

test("thousands of unread messages count once in any order, and a new one rewrites one page", async (t) => {
  const rows = Array.from({ length: 2_000 }, (_, i) => rowOf(i + 1, i === 700 && mention));
  const { data, messages, event, receive, badge } = await beforeRestore();
  for (const part of [rows.filter(({ n }) => n % 3), rows.slice(0, 900), rows])
    await messages.ingest([{ type: "page", conv, rows: part }]);
  const write = t.mock.method(data.store, "write").mock;
  await receive(rowOf(2_001));
  const written = write.calls.flatMap(({ arguments: [changes] }) => changes.flatMap(({ row }) => row?.entries ?? []));
  assert.ok(written.length <= 201);
  await event("read", { conv, seq: 650 }, 2_002);
  assert.deepEqual([badge(), firstUnreadOf(messages.summary(conv))], [[1_351, true], rows[650].mid]);
  await event("erased", { conv, mid: rows[700].mid }, 2_003);
  assert.deepEqual(badge(), [1_350, false]);
  const entries = await messages.unreadAmong(conv, [rows[649], rows[650], rows[700], rows[1_999]]);
  assert.deepEqual(entries.map(Boolean), [false, true, false, true]);
  await event("read", { conv, seq: 2_001 }, 2_004);
  assert.deepEqual(await data.store.read("unread", { from: "", to: "~" }), []);
});

test("the search for the last remaining message reads disappeared ones only once", async (t) => {
  const { data, messages, event, receive } = await beforeRestore();
  const gone = Array.from({ length: 1_000 }, (_, i) => rowOf(i + 3, { ttl_s: 5, erased: true }));
  await messages.ingest([{ type: "page", conv, rows: [rowOf(1), ...gone] }]);
  await receive(rowOf(2_000, { ttl_s: 5 }));
  const read = t.mock.method(data.store, "read").mock;
  await event("erased", { conv, mid: rowOf(2_000).mid }, 2_001);
  assert.ok((await Promise.all(read.calls.map(({ result }) => result))).flat().length < 20);
  assert.equal(messages.summary(conv).last.body, "1");
  await messages.ingest([{ type: "copy", row: rowOf(2) }]);
  assert.equal(messages.summary(conv).last.body, "2");
});

test("without a connection, a message leaves the badge and the preview when its time is over", async (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: 5_000 });
  const timed = [rowOf(2, { ttl_s: 60 }), rowOf(3, { ttl_s: 10, ...mention })];
  const { data, messages } = await beforeRestore(rowOf(1), ...timed);
  const shownAt = async (now) => {
    t.mock.timers.setTime(now);
    await new Promise((resolve) => {
      changed = resolve;
      summaries.get(conv);
    });
    const summary = summaries.get(conv);
    return [unreadOf(summary), isMentioned(summary), summary.last.body, summaries.nextEnd(conv)];
  };
  let changed;
  const summaries = new ShownSummaries({ data, messages }, () => changed());
  assert.equal(summaries.nextEnd(conv), 13_000);
  assert.deepEqual(await shownAt(13_000), [2, false, "2", 62_000]);
  assert.deepEqual(await shownAt(62_000), [1, false, "1", Infinity]);
});

/** Returns the nodes' entry for a conversation in which all messages up to `last` are unread. */
const listedUpTo = (last, more) => ({
  type: "listed",
  conv,
  marks: { received: last.seq, readUpTo: 0, delivered: 0, read: 0 },
  start: { at: last.at, unread: last.seq, last, ...more },
});

test("nothing is subtracted from the nodes' count: a read, an erasure or a deletion asks for its messages", async () => {
  const rows = [rowOf(1), rowOf(2), rowOf(3)];
  for (const input of [
    { type: "event", frame: { n: 5, ev: "read", d: { conv, seq: 1 } } },
    { type: "erasure", conv, mid: rows[1].mid },
    { type: "deletion", deletion: { conv, mid: rows[2].mid } },
  ]) {
    const { messages, receive, badge } = await beforeRestore();
    const state = () => [badge()[0], !!isNodeCountOutdated(messages.summary(conv))];
    await messages.ingest([listedUpTo(rows[2], { completeFrom: 4 })]);
    await receive(rowOf(4));
    assert.deepEqual(state(), [4, false]);
    await messages.ingest([input]);
    assert.deepEqual(state(), [4, true]);
    await messages.ingest([{ type: "page", conv, rows, from: 1, to: 4 }]);
    assert.deepEqual(state(), [3, false]);
  }
});

test("a late list of the nodes replaces no unread message that the log has brought", async () => {
  const { data, messages, badge } = await beforeRestore(rowOf(1, mention));
  await data.commit([{ table: "self", key: "position", row: { n: 1, epoch: "e" } }]);
  await messages.ingest([listedUpTo(rowOf(1, mention))]);
  assert.deepEqual(badge(), [1, true]);
});

test("messages that the nodes' list has counted ahead of the log count once, with their mentions", async () => {
  const rows = [rowOf(1, mention), rowOf(2), rowOf(3)];
  const { messages, receive, badge } = await beforeRestore();
  await messages.ingest([listedUpTo(rows[2])]);
  await receive(...rows);
  assert.deepEqual(badge(), [3, true]);
});

test("a new device whose list is ahead of its log gets an exact badge with the older page", async () => {
  const rows = [rowOf(1), rowOf(2), rowOf(3, mention), rowOf(4)];
  const { messages, receive, badge } = await beforeRestore();
  await messages.ingest([listedUpTo(rows[3], { completeFrom: 3 })]);
  await receive(rows[2], rows[3]);
  await messages.ingest([{ type: "page", conv, rows: rows.slice(0, 2), from: 0, to: 3 }]);
  assert.deepEqual(badge(), [4, true]);
});

test("a page replaces the count of missed messages even after the log has brought a newer one", async () => {
  const { messages, receive, badge } = await beforeRestore();
  await messages.ingest([listedUpTo(rowOf(1, mention))]);
  await receive(rowOf(2));
  await messages.ingest([{ type: "page", conv, rows: [rowOf(1, mention)], from: 0, to: 2 }]);
  assert.deepEqual(badge(), [2, true]);
});

test("a page that a new device has requested before its first position hides no later message", async () => {
  const { data, messages } = storedMessages();
  const log = [];
  const call = async (_route, { after = 0 }) => {
    const page = { messages: log.slice(after, after + 1), more: log.length > after + 1, n: log.length };
    // The log of the device begins while the first answer is on its way.
    if (!log.length) log.push(rowOf(1), rowOf(2));
    await data.commit([{ table: "self", key: "position", row: { n: 2, epoch: "e" } }]);
    return { ...page, next: page.more ? after + 1 : undefined };
  };
  const host = { user: "ann", data, messages, call, unseal: (rows) => rows, requests: { find: async () => [] } };
  const history = new History(host);
  await history.fetch(conv, { limit: 50 });
  const completion = new ListCompletion({ ...host, history }, new AbortController().signal);
  await eventually(
    () => (
      completion.checkAll(),
      messages.summary(conv).uncheckedAfter === undefined && messages.summary(conv).received === 2
    ),
  );
  assert.deepEqual(
    (await messages.after(conv, 9)).map(({ body }) => body),
    ["1", "2"],
  );
});
