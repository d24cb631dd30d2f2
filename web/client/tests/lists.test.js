// Tests of pins, stars, calls, readers, unread marks and forwarded messages, on a store without a connection.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { Client } from "../chat.js";
import { Data } from "../data.js";
import { offline } from "../http.js";
import { timeText } from "../kinds.js";
import { Pins, PINS_MAX } from "../lists/pins.js";
import { recentCalls, recipientsOf, starredMessages } from "../lists/queries.js";
import { memoryStore } from "../rookery.js";

const conv = "g:lake";
const bodies = (messages) => messages.map(({ body }) => body);

/** Returns a client of Ann that never connects, and functions that give it events. */
async function device() {
  const chat = new Client({ url: "http://localhost", signedOut: true });
  await settle();
  chat.data = new Data(memoryStore(), chat);
  chat.me.set({ user: "ann", device: "d" });
  chat.call = () => Promise.reject(offline());
  let n = 0;
  const event = async (ev, given, stored) => {
    const at = ++n * 1_000;
    const d = { conv, mid: timeText(at).padEnd(26, "0"), seq: n, at, from: "bob", kind: "text", ...given };
    const inbox = chat.inbox();
    inbox.add({ n, ev, d }, stored);
    await chat.data.commit(inbox.changes);
    return { ...d, n };
  };
  const say = (body, more) => event(more?.from === "ann" ? "sent" : "message", { body, ...more });
  const pin = ({ mid }, body = "1", more = {}) => say(body, { kind: ".pin", reply_to: mid, ...more });
  const pins = new Pins(chat.talk(conv));
  chat.on("changed", (changes) => pins.apply(changes));
  return { chat, event, say, pin, pins, pinned: async () => bodies(await pins.messages()) };
}

test("a pin follows its message, and ends with it or by any participant", async () => {
  const { chat, event, say, pin, pinned } = await device();
  const [a, b, c] = [await say("a"), await say("b"), await say("c")];
  for (const message of [b, a, c, await say("gone", { ttl_s: 5 })]) await pin(message);
  assert.deepEqual(await pinned(), ["c", "a", "b"]);
  await say("A", { kind: ".edit", reply_to: a.mid });
  assert.deepEqual(await pinned(), ["c", "A", "b"]);
  await pin(c, "", { from: "eve" });
  await event("erased", { mid: b.mid }, b);
  assert.deepEqual(await pinned(), ["A"]);
  await chat.talk(conv).deleteForMe(a);
  assert.deepEqual(await pinned(), []);
});

test("pins in clear text, of blocked users, and of members who cannot write do not count", async () => {
  const { chat, say, pin, pinned } = await device();
  await chat.data.commit([{ table: "self", key: "blocked", row: ["eve"] }]);
  await pin(await say("a"), "1", { client: { unencrypted: true } });
  await pin(await say("b"), "1", { from: "eve" });
  await pin(await say("c"), "1", { from: "finn" });
  await pin(await say("d"));
  assert.deepEqual(await pinned(), ["d", "c"]);
  chat.talk(conv).group.set({ post: "admins", members: [{ user: "bob", role: "admin" }] });
  assert.deepEqual(await pinned(), ["d"]);
});

test("the newest pins are found behind many reactions, and an unsent one counts at once", async () => {
  const { chat, say, pin } = await device();
  const first = await say("first");
  for (let i = 0; i < 510; i++) await say("👍", { kind: ".reaction", reply_to: first.mid });
  for (let i = 0; i < 25; i++) await pin(await say(`${i}`));
  const pins = new Pins(chat.talk(conv));
  await pins.load();
  void pins.set(first, true);
  const found = bodies(await pins.messages());
  assert.deepEqual([found.length, found[0], found[1]], [PINS_MAX, "first", "24"]);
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
});

test("forwarded messages keep their order in each chat, and its draft stays", async () => {
  globalThis.HTMLElement ??= class {};
  globalThis.navigator ??= { language: "en", languages: ["en"] };
  const { forwardMessages } = await import("../../chat/conversation/forwarded-messages.js");
  const { chat, say } = await device();
  await chat.data.commit([{ table: "drafts", key: "u:eve", row: "Dear" }]);
  await forwardMessages(chat, [await say("a"), await say("b")], ["u:eve", "u:finn"]);
  const sent = [...chat.tables.outbox.values()].map((row) => `${row.conv} ${row.body}`);
  assert.deepEqual(sent, ["u:eve a", "u:finn a", "u:eve b", "u:finn b"]);
  assert.equal(chat.tables.drafts.get("u:eve"), "Dear");
});
