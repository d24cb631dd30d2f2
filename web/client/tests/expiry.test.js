// Tests that a device ends disappearing messages by itself, on a store without a node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { ExpiryKeeper } from "../messages/expiry-keeper.js";
import { Purger } from "../messages/purger.js";
import { migrate } from "../migrations/migration.js";
import { placeOf, timeText } from "../model/row.js";
import { storedMessages } from "./stored-messages.js";

const conv = "g:lake";
const DAY = 86_400_000;
const rowOf = (n, more) => {
  const at = n * 1_000;
  return { conv, mid: timeText(at).padEnd(26, "0"), n, seq: n, at, from: "bob", kind: "text", body: `${n}`, ...more };
};
const changeOf = (row) => ({ table: "messages", key: [conv, placeOf(row)], row });
const positionAt = (n) => ({ table: "self", key: "position", row: { n, epoch: "e" } });

/** Returns a store whose device has a date that is years ahead of the cluster's. */
function device(t) {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"], now: 1_000 * DAY });
  const stored = storedMessages();
  const { data, messages } = stored;
  const { signal } = new AbortController();
  const all = (table) => data.store.read(table, { from: "", to: "\uffff" });
  let now = 0;
  const pass = async (ms) => {
    now += ms;
    t.mock.timers.tick(ms);
    await settle();
  };
  const connect = async (keeper = new ExpiryKeeper(messages, data, signal)) => {
    keeper.connected(() => now);
    await keeper.caughtUp();
    for (let i = 0; i < 4; i++) await pass(0);
    return keeper;
  };
  const texts = async () => (await all("messages")).flatMap(({ body }) => body ?? []);
  return { ...stored, signal, all, pass, connect, texts };
}

test("a message ends by the time of the connection, with its edit, its preview and its copies", async (t) => {
  const { data, messages, receive, signal, all, pass, connect, texts } = device(t);
  const timer = rowOf(2, { kind: ".timer", body: '{"ttl_s":60}', ttl_s: 5 });
  const secret = rowOf(4, { ttl_s: 60, body: "secret" });
  const edit = rowOf(5, { kind: ".edit", reply_to: secret.mid, body: "secret too" });
  await receive(rowOf(1), timer, rowOf(3, { ttl_s: 86_400 }), secret, edit);
  const keeper = await connect();
  await pass(63_000);
  assert.deepEqual(await texts(), ["1", timer.body, "3", "secret"]);
  await pass(2_000);
  const forgotten = [];
  await new Purger(messages, data, async (rows) => void forgotten.push(...rows.map(({ mid }) => mid)), signal).run();
  await settle();
  assert.deepEqual(forgotten, [edit.mid, secret.mid]);
  assert.doesNotMatch(JSON.stringify(await Promise.all(["messages", "notes", "talks"].map(all))), /secret/);

  keeper.disconnected();
  await pass(2 * DAY);
  assert.deepEqual(await texts(), ["1", timer.body, "3"]);
  await connect(keeper);
  assert.deepEqual([await texts(), await all("expiries")], [["1", timer.body], []]);
});

test("the timer that a node has given to an unreadable message does not end its content", async (t) => {
  const { messages, receive, all, pass, connect, texts } = device(t);
  await receive(rowOf(1, { kind: "mls", ttl_s: 5 }));
  await messages.ingest([{ type: "copy", row: rowOf(1) }]);
  await pass(DAY);
  await connect();
  assert.deepEqual([await texts(), await all("expiries")], [["1"], []]);
});

test("a sent message ends in the outbox if its event has expired, and an unsent one stays", async (t) => {
  const { data, pass, connect } = device(t);
  const rows = [rowOf(1, { cid: "sent", ttl_s: 5 }), rowOf(2, { cid: "unsent", ttl_s: 5, mid: undefined })];
  await data.commit(rows.map((row) => ({ table: "outbox", key: row.cid, row })));
  await pass(DAY);
  await connect();
  assert.deepEqual([...data.tables.outbox.keys()], ["unsent"]);
});

test("the messages that 0.6.0 has stored end after their migration, which reads the history once", async (t) => {
  const { data, messages, receive, signal, pass, connect, texts } = device(t);
  await receive(rowOf(1));
  await data.store.write(Array.from({ length: 450 }, (_, i) => changeOf(rowOf(i + 2, { ttl_s: 60 }))));
  await data.commit([positionAt(500)]);
  await pass(DAY);
  const keeper = await connect();
  const commit = t.mock.method(data, "commit").mock;
  await migrate(messages, data, signal);
  for (const { arguments: given } of commit.calls) keeper.changed(given[0]);
  for (let i = 0; i < 4; i++) await pass(0);
  assert.deepEqual(await texts(), ["1"]);

  const read = t.mock.method(data.store, "read").mock;
  await migrate(messages, data, signal);
  assert.equal(read.callCount(), 0);
});
