// Tests of messages without a cluster: their store, their form for the user, their way through the seal, and received events.

import assert from "node:assert/strict";
import { test } from "node:test";
import { live } from "../live.js";
import { project } from "../model/projection.js";
import { isBefore } from "../model/row.js";
import { unreadOf } from "../model/summary.js";
import { memoryStore, openChat } from "../rookery.js";
import { open } from "../seal.js";
import { until } from "./cluster.js";
import { storedMessages } from "./stored-messages.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Row } from "../model/row.js" */

const context = { me: "ann", delivered: 0, read: 0, starred: [] };

/** @param {Partial<Row>} given @returns {Row} */
const row = (given) => ({
  conv: "u:bob",
  mid: "01MAJBFTXNGQBH6PV8P4G4870N",
  n: 1,
  seq: 1,
  at: 1_000,
  from: "bob",
  kind: "text",
  body: "hi",
  ...given,
});

test("a store returns rows in the order of their keys, from either end", async () => {
  const store = memoryStore();
  const keys = [
    ["a", "1"],
    ["b", "2"],
    ["a", "3"],
    ["a", "2"],
    ["ab", "0"],
  ];
  await store.write(keys.map((key) => ({ table: "t", key, row: key.join("") })));
  assert.deepEqual(await store.read("t", { from: ["a"], to: ["a", "\uffff"] }), ["a1", "a2", "a3"]);
  assert.deepEqual(await store.read("t", { from: ["a"], to: ["a", "2"], newestFirst: true, limit: 1 }), ["a2"]);
  await store.write([{ table: "t", key: ["a", "2"] }]);
  assert.deepEqual(await store.read("t", { from: "", to: ["b", "9"] }), ["a1", "a3", "ab0", "b2"]);
});

test("content of other programs cannot break a message", () => {
  const broken = [
    { kind: "poll", body: "{" },
    { kind: "poll", body: '{"question":1}' },
    { client: { mentions: "bob" } },
  ];
  for (const given of broken)
    assert.deepEqual(
      [project(row(given), [], context).poll, project(row(given), [], context).mentions],
      [undefined, []],
    );
  const poll = row({ kind: "poll", body: '{"question":"?","options":["a","b"]}' });
  const votes = ["[0,1]", "7", "null", '["0"]'].map((body, i) => row({ kind: ".vote", from: `u${i}`, body }));
  assert.deepEqual(
    project(poll, votes, context).poll?.options.map(({ users }) => users),
    [["u0"], []],
  );
});

test("the newest reaction and the newest edit count, in any order of arrival", () => {
  const notes = [
    row({ kind: ".edit", seq: 5, body: "third" }),
    row({ kind: ".edit", seq: 4, body: "second" }),
    row({ kind: ".edit", seq: 9, from: "ann", body: "foreign" }),
    row({ kind: ".reaction", seq: 7, body: "" }),
    row({ kind: ".reaction", seq: 6, body: "👍" }),
  ];
  const message = project(row({}), notes, context);
  assert.deepEqual([message.body, message.edited, message.reactions], ["third", true, []]);
});

test("clear text edits no encrypted message, and its reactions and votes have a mark", async () => {
  const client = { unencrypted: true };
  const notes = [
    row({ kind: ".edit", body: "forged", client }),
    row({ kind: ".reaction", body: "👍", client }),
    row({ kind: ".vote", body: "[0]", client }),
  ];
  const message = project(row({}), notes, context);
  assert.deepEqual([message.body, message.reactions], ["hi", [{ emoji: "👍", users: ["bob"], unencrypted: true }]]);
  assert.equal(project(row({ client }), notes, context).body, "forged");
  assert.equal(
    project(row({ kind: "poll", body: JSON.stringify({ question: "?", options: ["a"] }) }), notes, context).poll
      ?.unencrypted,
    true,
  );
  const { messages, receive } = storedMessages();
  await receive(row({}), { ...notes[0], mid: "edit", reply_to: row({}).mid });
  assert.equal(messages.summary("u:bob").last?.body, "hi");
});

test("a message with the cid of an unsent one does not get past the encryption", async () => {
  const seal = { open: async () => ({ kind: "text", body: "opened" }) };
  const chat = /** @type {any} */ ({
    options: { seal },
    user: "ann",
    data: { tables: { outbox: new Map([["c", row({})]]) } },
    emit() {},
  });
  const rows = [row({ cid: "c" }), row({ cid: "c" }), row({ cid: "c", from: "ann" })];
  await open(chat, [{ ev: "message", d: rows[0] }, rows[1], rows[2]]);
  assert.deepEqual(
    rows.map(({ body }) => body),
    ["opened", "opened", "opened"],
  );
});

test("no field of a received message takes its content past the encryption", async () => {
  const seal = { open: async (/** @type {Row} */ { from }) => ({ kind: "text", body: `opened for ${from}` }) };
  const outbox = new Map([["c", row({})]]);
  const chat = /** @type {any} */ ({
    options: { seal },
    user: "ann",
    data: { tables: { outbox } },
    emit() {},
  });
  const page = [{ ev: "other" }, { ev: "sent", cid: "c" }, { d: {} }, { kind: undefined }].map((fields) => ({
    ...row({}),
    ...fields,
  }));
  await open(chat, page, true);
  assert.deepEqual(
    page.map(({ body }) => body),
    Array(4).fill("opened for bob"),
  );

  const [edit, own] = [row({ kind: ".edit", body: "forged", erased: true, at: Date.now() }), row({})];
  await open(chat, [
    { ev: "message", d: edit },
    { ev: "sent", d: own },
  ]);
  assert.equal(project(row({}), [edit], context).body, "hi");
  assert.equal(own.body, "opened for ann");
});

test("a message disappears when its time is over", () => {
  const message = project(row({ ttl_s: 5, at: Date.now() - 6_000 }), [], context);
  assert.deepEqual([message.erased, message.body], [true, ""]);
});

test("a story leaves no trace in the conversation, and other erased messages do", async () => {
  const now = Date.now();
  const chat = /** @type {any} */ ({
    options: { seal: {} },
    user: "ann",
    data: { tables: { outbox: new Map() } },
    messages: { find: async (_, mid) => (mid === "known" ? row({ mid }) : undefined) },
  });
  const erased = (/** @type {Partial<Row>} */ given) =>
    row({ kind: undefined, body: undefined, erased: true, at: now - 86_400_000, ...given });
  const page = [
    erased({ mid: "story" }),
    erased({ mid: "deleted story of today", from: "ann", at: now, cid: "q-story-0" }),
    erased({ mid: "known" }),
    erased({ mid: "today", at: now }),
    erased({ mid: "group", conv: "g:lake" }),
  ];
  const events = page.map((d) => ({ n: 1, ev: d.from === "ann" ? "sent" : "message", d: { ...d } }));
  await open(chat, page);
  await open(chat, events);
  assert.deepEqual(
    page.map(({ kind }) => kind === ".erased"),
    [true, true, false, false, false],
  );
  assert.deepEqual(
    events.map(({ ev }) => ev === "none"),
    [true, true, false, false, false],
  );
});

test("both users see the same order", () => {
  const rows = [row({ seq: 1, at: 10 }), row({ seq: 2, at: 5 }), row({ seq: 1, at: 7, from: "ann" })];
  assert.ok(isBefore(rows[0], rows[1]), "a wrong clock changes the order of one sender");
  assert.ok(isBefore(rows[2], rows[0]));
});

test("unread messages are counted after each kind of event", async () => {
  const { messages, event } = storedMessages();
  const conv = "u:bob";
  const marks = { received: 4, readUpTo: 1, delivered: 0, read: 0 };
  await messages.ingest([{ type: "listed", conv, marks, start: { at: 1, unread: 3 } }]);
  const count = () => unreadOf(messages.summary(conv));
  for (const seq of [5, 6, 6, 7])
    await event(
      "message",
      row({ mid: `${seq}`.padStart(26, "0"), n: seq, seq, kind: seq === 7 ? ".reaction" : "text", reply_to: "x" }),
    );
  assert.equal(count(), 5);
  for (const [seq, expected] of [
    // The nodes' count stays until its messages are loaded.
    [3, 5],
    [5, 1],
    [7, 0],
  ]) {
    await event("read", { conv, seq }, 9);
    assert.equal(count(), expected);
  }
});

test("an error of one subscriber does not keep a value from the others", (context) => {
  const value = live(0);
  const report = context.mock.method(console, "error", () => {});
  let heard = 0;
  value.subscribe((value) => {
    if (value) throw new Error("mine");
  });
  value.subscribe((value) => {
    heard = value;
  });
  value.set(1);
  assert.equal(heard, 1);
  assert.match(String(report.mock.calls[0].arguments[0]), /mine/);
});

test("a conversation of 50,000 messages computes only its unsent ones again", async (t) => {
  const store = memoryStore();
  const count = 50_000;
  const rows = Array.from({ length: count }, (_, i) =>
    row({ n: i + 1, seq: i + 1, at: 1_000 + i, mid: `${i}`.padStart(10, "0") + "0".repeat(16) }),
  );
  await store.write([
    ...rows.map((message, i) => ({
      table: "messages",
      key: ["u:bob", `${i}`.padStart(10, "0") + `${i + 1}`.padStart(16, "0")],
      row: message,
    })),
    { table: "floors", key: "u:bob", row: ["u:bob", 0] },
    { table: "self", key: "session", row: ["session", { user: "ann", device: "d", token: "t", urls: [] }] },
    { table: "self", key: "position", row: ["position", { n: count, epoch: "e" }] },
  ]);
  const chat = openChat({ url: "http://127.0.0.1:1", store });
  const talk = chat.talk("u:bob");
  let changes = 0;
  talk.messages.subscribe(() => {
    changes++;
  });
  await until(talk.messages, ({ length }) => length >= 50);
  while (await talk.earlier(10_000));
  assert.equal(talk.messages.value.length, count);
  const loaded = talk.messages.value;
  const projections = t.mock.method(/** @type {any} */ (talk), "project");
  changes = 0;
  for (let i = 0; i < 100; i++) talk.send("x");
  assert.equal(talk.messages.value.length, count + 100);
  assert.equal(changes, 100);
  const computed = projections.mock.callCount();
  const shown = talk.messages.value;
  await chat.close();
  // Each change computes the unsent messages, and the last message for the conversation list.
  assert.ok(computed <= 100 * (100 + 1), `${computed} messages were computed`);
  assert.ok(loaded.every((message, i) => message === shown[i]));
});
