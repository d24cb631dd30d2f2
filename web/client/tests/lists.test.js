// Tests of pins, stars, calls, readers, unread marks and forwarded messages, on a store without a connection.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { Client } from "../chat.js";
import { offline } from "../network/http.js";
import { Purger } from "../messages/purger.js";
import { timeText } from "../model/row.js";
import { recentCalls, recipientsOf, starredMessages } from "../search/queries.js";
import { memoryStore } from "../rookery.js";
import { Data } from "../storage/data.js";
import { PINS_MAX } from "../views/pins.js";

const conv = "g:lake";
const bodies = (messages) => messages.map(({ body }) => body);

/** Returns a client of Ann that never connects, and functions that give it events. */
async function device(options) {
  const chat = new Client({ url: "http://localhost", signedOut: true, requests: true, ...options });
  await settle();
  chat.data = new Data(memoryStore(), chat);
  chat.me.set({ user: "ann", device: "d" });
  chat.call = () => Promise.reject(offline());
  let n = 0;
  const event = async (ev, given) => {
    const at = ++n * 1_000;
    const d = { conv, mid: timeText(at).padEnd(26, "0"), seq: n, at, from: "bob", kind: "text", ...given };
    await chat.messages.ingest([{ type: "event", frame: { n, ev, d } }]);
    return { ...d, n };
  };
  const say = (body, more) => event(more?.from === "ann" ? "sent" : "message", { body, ...more });
  const pin = ({ mid }, body = "1", more = {}) => say(body, { kind: ".pin", reply_to: mid, ...more });
  Object.assign(chat.talk(conv), { loaded: 1 }).group.set({ post: "all", members: [{ user: "ann" }] });
  const pinned = async (where = conv) => {
    chat.talk(where).pins.subscribe(() => {})();
    await settle();
    return chat.talk(where).pins.value.map(({ message }) => message.body);
  };
  return { chat, event, say, pin, pinned };
}

test("a pin follows its message, and ends with it or by any participant", async () => {
  const { chat, event, say, pin, pinned } = await device();
  const [a, b, c] = [await say("a"), await say("b"), await say("c")];
  for (const message of [b, a, c, await say("gone", { ttl_s: 5 })]) await pin(message);
  assert.deepEqual(await pinned(), ["c", "a", "b"]);
  await say("A", { kind: ".edit", reply_to: a.mid });
  assert.deepEqual(await pinned(), ["c", "A", "b"]);
  await pin(c, "", { from: "eve" });
  await event("erased", { mid: b.mid });
  assert.deepEqual(await pinned(), ["A"]);
  await chat.talk(conv).deleteForMe(a);
  assert.deepEqual(await pinned(), []);
});

test("pins in clear text, of blocked users, and of members who could not post do not count", async () => {
  const { chat, event, say, pin, pinned } = await device();
  await chat.data.commit([{ table: "self", key: "blocked", row: ["eve"] }]);
  await pin(await say("a"), "1", { client: { unencrypted: true } });
  await pin(await say("b"), "1", { from: "eve" });
  await pin(await say("c"), "1", { from: "finn" });
  await pin(await say("d"));
  assert.deepEqual(await pinned(), ["d", "c"]);
  await event("group", { change: "created", by: "bob", users: ["ann", "bob", "finn"] });
  await event("group", { change: "updated", by: "bob", post: "admins" });
  const refused = await pin(await say("e"), "1", { from: "finn" });
  await event("group", { change: "updated", by: "bob", post: "all" });
  await chat.messages.ingest([
    { type: "page", conv, rows: [refused] },
    { type: "copy", row: refused },
  ]);
  assert.deepEqual(await pinned(), ["d", "c"]);
});

test("an unsent pin ends on its own device, too, if only admins can post by then", async () => {
  const { chat, event, say, pinned } = await device();
  await event("group", { change: "created", by: "bob", users: ["ann", "bob"] });
  void chat.talk(conv).pin(await say("a"), true);
  assert.deepEqual(await pinned(), ["a"]);
  await event("group", { change: "updated", by: "bob", post: "admins" });
  const [cid] = chat.tables.outbox.keys();
  await event("sent", { cid });
  assert.deepEqual([chat.tables.outbox.size, await pinned()], [0, []]);
});

test("a pin that overtakes the log, or opens late, is judged by the roles at its place", async () => {
  const { chat, event, say, pin, pinned } = await device();
  await event("group", { change: "created", by: "bob", users: ["ann", "bob", "finn"] });
  const target = await say("a");
  await chat.data.commit([{ table: "self", key: "position", row: { n: target.n, epoch: "E" } }]);
  const early = {
    ...target,
    mid: timeText(9_000).padEnd(26, "1"),
    n: 9,
    from: "finn",
    kind: ".pin",
    reply_to: target.mid,
  };
  await chat.messages.ingest([{ type: "page", conv, rows: [early] }]);
  await event("group", { change: "updated", by: "bob", post: "admins" });
  const stored = await chat.messages.findAny(await pin(target, "", { from: "finn", kind: ".mls" }));
  await event("group", { change: "updated", by: "bob", post: "all" });
  await chat.messages.ingest([{ type: "copy", row: { ...stored, kind: ".pin", body: "1" } }]);
  assert.deepEqual(await pinned(), []);
});

test("the newest pins count, an unsent one at once, and those without a message take no place", async () => {
  const { chat, say, pin, pinned } = await device();
  const first = await say("first");
  for (let i = 0; i < 25; i++) await pin(await say(`${i}`));
  for (let i = 0; i < 25; i++) await pin(await say("gone", { ttl_s: 5 }));
  void chat.talk(conv).pin(first, true);
  const found = await pinned();
  assert.deepEqual([found.length, found[0], found[1]], [PINS_MAX, "first", "24"]);
});

test("a pin shows nothing of another conversation or of a request, and disappears with its message", async (t) => {
  const { chat, say, pin, pinned } = await device();
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  const other = await say("private", { conv: "u:bob", ttl_s: 60 });
  chat.call = async () => other;
  await chat.data.commit([{ table: "requests", key: "u:bob", conv: "u:bob", row: true }]);
  for (const where of [conv, "u:bob"]) await pin(other, "1", { conv: where });
  assert.deepEqual([await pinned(), await pinned("u:bob")], [[], []]);
  await chat.data.commit([{ table: "requests", key: "u:bob", conv: "u:bob" }]);
  assert.deepEqual(await pinned("u:bob"), ["private"]);
  t.mock.timers.tick(61_000);
  assert.deepEqual(await pinned("u:bob"), []);
});

test("a history from before the index is read once, and deleted messages leave the index", async (t) => {
  const { chat, event, say, pin, pinned } = await device();
  const { store } = chat.data;
  const { write } = store;
  store.write = (rows) => write(rows.filter(({ table }) => table !== "kinds"));
  for (let i = 0; i < 510; i++) await say("👍", { kind: ".reaction", reply_to: (await say("text")).mid });
  const [a, b] = [await say("a", { kind: "call" }), await say("b", { kind: "call" })];
  await pin(a);
  store.write = write;
  const lists = async () => [await pinned(), bodies((await recentCalls(chat, 9)).messages)];
  assert.deepEqual(await lists(), [["a"], ["b", "a"]]);

  const reads = t.mock.method(store, "read");
  chat.talk(conv).reset();
  assert.deepEqual(await lists(), [["a"], ["b", "a"]]);
  assert.ok((await Promise.all(reads.mock.calls.map(({ result }) => result))).flat().length < 20);

  await event("erased", { mid: b.mid });
  await chat.talk(conv).deleteForMe(a);
  await new Purger(chat.messages, chat.data, async () => {}, new AbortController().signal).run();
  assert.deepEqual(await store.read("kinds", { from: ".", to: "~" }), []);
});

test("storing a draft visits no loaded message", async (t) => {
  const { chat, say } = await device();
  await chat.data.commit([{ table: "floors", key: conv, row: 0 }]);
  await chat.talk(conv).earlier();
  const { mock } = t.mock.method(chat.talk(conv).view, "changed");
  await say("text");
  await chat.data.commit([{ table: "drafts", key: conv, row: "Dear" }]);
  assert.equal(mock.callCount(), 1);
});

test("the line of a gap stays above the first message when older messages arrive", async () => {
  const { chat, say } = await device();
  const talk = chat.talk(conv);
  const shown = async () => {
    for (let turn = 0; turn < 10; turn++) await settle();
    return talk.messages.value.map(({ body, change }) => change?.change ?? body);
  };
  await chat.data.commit([{ table: "floors", key: conv, row: 0 }]);
  await chat.messages.ingest([{ type: "gap", conv, range: [0, 1] }]);
  await say("newer", { mid: timeText(9_000).padEnd(26, "0"), at: 9_000, seq: 9 });
  talk.messages.subscribe(() => {});
  while (await talk.earlier());
  assert.deepEqual(await shown(), ["gap", "newer"]);
  await say("older");
  assert.ok((await shown()).includes("gap"));
});

test("calls and stars of all conversations are listed newest first, without deleted ones", async () => {
  const { chat, say } = await device();
  const calls = [];
  for (const [i, where] of [conv, "u:bob", conv, "u:bob"].entries()) {
    calls.push(await say(`${i}`, { kind: "call", conv: where }));
    void chat.talk(where).star(calls[i], true);
    await settle();
  }
  await say("text");
  await chat.talk("u:bob").deleteForMe(calls[3]);
  await settle();
  for (const find of [recentCalls, starredMessages]) {
    const [some, all] = [await find(chat, 2), await find(chat, 3)];
    assert.deepEqual([bodies(some.messages), some.hasMore], [["2", "1"], true]);
    assert.deepEqual([bodies(all.messages), all.hasMore], [["2", "1", "0"], false]);
  }
});

test("a member who joins later is no reader of a message", async () => {
  const { chat, event, say } = await device();
  await event("group", { change: "added", by: "ann", users: ["bob"] });
  const message = await say("hi", { from: "ann" });
  await event("group", { change: "added", by: "ann", users: ["late"] });
  const positions = { ann: [2, 2], bob: [2, 2], eve: [2, 1], finn: [1, 1], late: [3, 3] };
  const receipts = Object.entries(positions).map(([user, [delivered, read]]) => ({ user, delivered, read }));
  chat.call = async () => ({ receipts });
  const found = (await recipientsOf(chat, message)).map(({ user, state }) => `${user} ${state}`);
  assert.deepEqual(found, ["bob read", "eve delivered", "finn sent"]);
});

test("the unread mark reaches the user's other devices, and nobody else", async () => {
  const [one, other] = [await device(), await device()];
  await other.say("hi");
  void one.chat.talk(conv).set({ markedUnread: true });
  await settle();
  const [sent, ...more] = one.chat.tables.outbox.values();
  assert.deepEqual([sent.conv, more], ["u:ann", []]);
  await other.say(sent.body, { conv: sent.conv, kind: sent.kind, from: "ann" });
  assert.equal(other.chat.conversations.value[0].markedUnread, true);
  await other.event("read", {});
  assert.deepEqual([other.chat.conversations.value[0].unread, other.chat.unread.value], [0, 1]);
});

test("forwarded messages keep their order and previews, and the draft of a chat stays", async () => {
  globalThis.HTMLElement ??= class {};
  globalThis.addEventListener ??= () => {};
  globalThis.navigator ??= { language: "en", languages: ["en"] };
  const { forwardMessages } = await import("../../chat/conversation/forwarded-messages.js");
  // Only an encrypted content has these fields.
  const { chat, say } = await device({ seal: {} });
  await chat.data.commit([{ table: "drafts", key: "u:eve", row: "Dear" }]);
  forwardMessages(chat, [await say("a"), await say("b")], ["u:eve", "u:finn"]);
  const sent = [...chat.tables.outbox.values()].map((row) => `${row.conv} ${row.body}`);
  assert.deepEqual(sent, ["u:eve a", "u:finn a", "u:eve b", "u:finn b"]);
  assert.equal(chat.tables.drafts.get("u:eve"), "Dear");
  const preview = { url: "https://birds.example/", title: "Rooks" };
  const fields = { preview, spans: [[0, 5, "bold"]] };
  forwardMessages(chat, [await say(preview.url, { ...fields, buttons: [[{ text: "Go", data: "go" }]] })], ["u:eve"]);
  const copy = [...chat.tables.outbox.values()].at(-1);
  assert.deepEqual([copy.preview, copy.spans, copy.buttons], [preview, fields.spans, undefined]);
});

test("a followed message shows its edit, and goes with its erasure, its deletion or its time", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  const { chat, event, say } = await device();
  const all = [await say("a"), await say("b"), await say("c", { ttl_s: 60 }), await say("d", { conv: "u:bob" })];
  const shown = [];
  const ends = all.map(({ mid }, index) =>
    chat.talk(conv).follow(mid, (message) => (shown[index] = message?.erased ? "erased" : message?.body)),
  );
  await say("A", { kind: ".edit", reply_to: all[0].mid });
  await settle();
  assert.deepEqual(shown, ["A", "b", "c", undefined]);
  await event("erased", { mid: all[0].mid });
  await chat.talk(conv).deleteForMe(all[1]);
  t.mock.timers.tick(64_000);
  await settle();
  assert.deepEqual(shown, ["erased", undefined, "erased", undefined]);
  for (const end of ends) end();
});

test("the list hides a preview that disappears without a connection, and the store keeps it", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  const { chat, say } = await device();
  const { mid } = await say("secret", { ttl_s: 60 });
  assert.equal(chat.conversations.value[0].last.body, "secret");
  t.mock.timers.tick(61_000);
  assert.equal(chat.conversations.value[0].last, undefined);
  assert.equal((await chat.messages.find(conv, mid)).body, "secret");
});
