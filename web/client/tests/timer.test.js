// Tests of disappearing messages as a setting of the conversation: its rules, and clients with a real cluster.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { eventually } from "../../tests/support/eventually.js";
import { shownTtlOf } from "../model/row.js";
import { memoryStore, sendOnce } from "../rookery.js";
import { isLive, open, skip, start, until } from "./cluster.js";
import { storedMessages } from "./stored-messages.js";

/** @import { Chat, Conv, Store } from "../rookery.js" */

/** Returns a message with a setting. @param {string} from @param {number} at @param {object} body @param {object} [more] */
const change = (from, at, body, more) => ({
  conv: /** @type {Conv} */ ("u:bob"),
  mid: `${at}`.padStart(10, "0") + from,
  n: at,
  seq: 1,
  at,
  from,
  kind: ".timer",
  body: JSON.stringify(body),
  ...more,
});

/** Returns the seconds after some messages, and the number of lines. @param {ReturnType<typeof change>[]} rows */
async function outcome(...rows) {
  const { messages, receive } = storedMessages();
  await receive(...rows);
  return [messages.summary("u:bob").timer?.ttl_s, (await messages.before("u:bob", 9)).length];
}

test("changes converge in any order of arrival", async () => {
  const pairs = [
    [change("bob", 1, { ttl_s: 60 }), change("ann", 2, { ttl_s: 5 })],
    [change("ann", 2, { ttl_s: 60 }), change("bob", 2, { ttl_s: 5 }, { n: 3 })],
    [change("bob", 2, { ttl_s: 60 }), change("bob", 2, { ttl_s: 5 }, { mid: "0000000002second", n: 3, seq: 2 })],
  ];
  for (const [first, last] of pairs)
    assert.deepEqual(
      [await outcome(first, last), await outcome(last, first)],
      [
        [5, 2],
        [5, 2],
      ],
    );
});

test("a message that has disappeared before its delivery is not shown as deleted", async () => {
  const { messages, receive } = storedMessages();
  // A node delivers it without `ttl_s`.
  const erased = (/** @type {number} */ at) => change("bob", at, {}, { seq: at, kind: undefined, erased: true });
  const ends = async () => (await messages.before("u:bob", 9)).filter((row) => row.erased).map(shownTtlOf);
  await receive(erased(1));
  assert.equal(messages.summary("u:bob").last?.at, 1);
  await receive(change("bob", 2, {}, { seq: 2, kind: "text", body: "left" }));
  await receive(change("bob", 3, { ttl_s: 60 }, { seq: 3 }), erased(4));
  assert.equal(messages.summary("u:bob").last?.body, "left");
  await receive(change("bob", 5, { ttl_s: 0 }, { seq: 5 }), erased(6), erased(4));
  assert.deepEqual(await ends(), [undefined, 60, undefined]);
});

test("a repetition has a line only if it changes the setting, and cannot claim the future", async () => {
  const set = change("ann", 2, { ttl_s: 60 });
  const repeated = (/** @type {object} */ body) => change("bob", 3, { ttl_s: 60, at: 2, by: "ann", seq: 1, ...body });
  assert.deepEqual(await outcome(set, repeated({})), [60, 1]);
  assert.deepEqual(await outcome(set, repeated({ ttl_s: 0, at: 1 })), [60, 1]);
  assert.deepEqual(await outcome(set, repeated({ ttl_s: 0, at: 9e15 })), [0, 2]);
  assert.deepEqual(await outcome(repeated({ ttl_s: 0, at: 9e15 }), change("ann", 4, { ttl_s: 60 })), [60, 1]);
});

test("damaged settings, and clear text in an encrypted conversation, change nothing", async () => {
  const wrong = [1, -5, 7.5, 2_592_001, "60", null].map((ttl) => change("bob", 1, { ttl_s: ttl }));
  wrong.push(
    change("bob", 1, {}, { body: "{" }),
    change("bob", 1, { ttl_s: 60, at: "1" }),
    change("bob", 1, { ttl_s: 60 }, { client: { unencrypted: true } }),
  );
  assert.deepEqual(await outcome(...wrong), [undefined, 0]);
});

test("a clear-text note replaces no setting, gives way to each one, and is never repeated", async () => {
  const note = (/** @type {number} */ at, /** @type {number} */ ttl_s) =>
    change("ann", at, { conv: "u:bob", timer: { ttl_s, at, by: "ann", seq: 1 } }, { conv: "u:ann", kind: ".state" });
  assert.deepEqual(await outcome(change("bob", 1, { ttl_s: 60 }), note(2, 5)), [60, 1]);
  assert.deepEqual(await outcome(note(2, 60), note(3, 5)), [5, 0]);
  assert.deepEqual(await outcome(note(2, 5), change("bob", 3, { ttl_s: 60, at: 1, by: "bob", seq: 1 })), [60, 1]);
  const owedAfter = async (setting) => {
    const { messages, receive } = storedMessages();
    await receive(setting, change("bob", 1e6, {}, { kind: "text" }));
    return messages.summary("u:bob").owedBy;
  };
  assert.equal(await owedAfter(note(2, 5)), undefined);
  assert.equal(await owedAfter(change("ann", 2, { ttl_s: 5 })), "ann");
});

/** @type {ReturnType<typeof start> | undefined} */
let starting;
/** @type {Chat[]} */
const chats = [];
after(async () => {
  for (const chat of chats) await chat.close();
  await (await starting)?.stop();
});

/** @param {string} user @param {Store} [store] */
async function device(user, store = memoryStore()) {
  const chat = open((await (starting ??= start(1))).urls[0], user, { store });
  chats.push(chat);
  return chat;
}

/** @param {string} user @param {Store} [store] */
async function connected(user, store) {
  const chat = await device(user, store);
  await isLive(chat);
  return chat;
}

/** Returns the lifetime of a message in seconds, once it has arrived. @param {Chat} chat @param {Conv} conv @param {string} body */
async function ttlOf(chat, conv, body) {
  const { expiresAt, at } = await eventually(() =>
    chat.talk(conv).messages.value.find((each) => each.body === body && each.mid),
  );
  return expiresAt && (expiresAt - at) / 1_000;
}

test(
  "the timer holds for a user who was offline and for a new device, and never for earlier messages",
  { skip },
  async () => {
    const store = memoryStore();
    const [ann, away] = await Promise.all([connected("ann"), connected("bob", store)]);
    await away.talk("u:ann").send("before");
    await away.close();
    await assert.rejects(ann.talk("u:bob").setTimer(1), { code: "bad_request" });
    await ann.talk("u:bob").setTimer(3_600);

    const bob = await device("bob", store);
    await bob.talk("u:ann").send("written before the connection");
    await sendOnce(bob.talk("u:ann"), { body: "imported", ttl: 0 }, "imported");
    await eventually(
      async () => (await bob.call("GET /v1/conversations/{conv}/messages", { conv: "u:bob" })).messages.length,
    );
    await (await connected("bob")).talk("u:ann").send("of a new device");
    const bodies = ["before", "written before the connection", "imported", "of a new device"];
    assert.deepEqual(await Promise.all(bodies.map((body) => ttlOf(ann, "u:bob", body))), [
      undefined,
      3_600,
      undefined,
      3_600,
    ]);

    const line = await eventually(() => bob.talk("u:ann").messages.value.find(({ change }) => change));
    await ann.talk("u:bob").erase(line);
    await bob.talk("u:ann").setTimer(0);
    await until(ann.talk("u:bob").timer, (seconds) => seconds === 0);
    await ann.talk("u:bob").send("after");
    assert.equal(await ttlOf(bob, "u:ann", "after"), undefined);
    const lines = bob
      .talk("u:ann")
      .messages.value.flatMap(({ change }) => (change?.change === "timer" ? `${change.by} ${change.ttl_s}` : []));
    assert.deepEqual(lines, ["ann 3600", "bob 0"]);
  },
);

test("new members of a group get the timer, and messages disappear without a trace", { skip }, async () => {
  const [cleo, dan, eve] = await Promise.all(["cleo", "dan", "eve"].map((user) => connected(user)));
  const group = await cleo.createGroup("Lake", []);
  await group.send("earlier");
  await group.setTimer(5);
  await group.add("dan");
  await until(dan.talk(group.conv).timer, (seconds) => seconds === 5);
  await eve.joinGroup(/** @type {{ secret: string }} */ (await group.link()).secret);
  await until(eve.talk(group.conv).timer, (seconds) => seconds === 5);
  const { mid = "", at, expiresAt } = await eve.talk(group.conv).send("soon gone");
  assert.equal(expiresAt, at + 5_000);

  const stored = () => group.chat.messages.find(group.conv, mid);
  await eventually(async () => (await stored())?.erased);
  // The page shows nothing in the place of an erased message whose time is over.
  assert.equal((await group.find(mid))?.expiresAt, expiresAt);
  assert.equal(await ttlOf(cleo, group.conv, "earlier"), undefined);
});

test("a device whose clock is days ahead shows a message for its whole time", { skip }, async (t) => {
  const { now } = Date;
  t.mock.method(Date, "now", () => now() + 3 * 86_400_000);
  const talk = (await connected("finn")).talk("u:finn");
  await talk.setTimer(300);
  const { body, expiresAt = 0 } = await talk.send("still here");
  assert.deepEqual([body, Math.round((expiresAt - Date.now()) / 300_000)], ["still here", 1]);
});
