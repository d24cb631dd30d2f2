// Tests of the whole library with a real cluster.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { eventually } from "../../tests/support/eventually.js";
import WebSocket from "ws";
import { memoryStore } from "../rookery.js";
import { isLive, open, skip, start, until } from "./cluster.js";

/** @import { Chat, ChatOptions, Message } from "../rookery.js" */
/** @import { Row } from "../model/row.js" */

let url = "";
/** @type {() => Promise<void>} */
let stop = async () => {};
/** @type {Set<Chat>} */
const chats = new Set();
let count = 0;

before(async () => {
  if (skip) return;
  const cluster = await start(1);
  [url] = cluster.urls;
  stop = cluster.stop;
});
after(async () => {
  for (const chat of chats) await chat.close();
  await stop();
});

/** Opens the chats of new users. @param {string[]} names */
async function people(...names) {
  const run = `${(++count).toString(36)}${Date.now().toString(36)}`;
  const users = names.map((name) => `${name}-${run}`);
  const opened = users.map((user) => enter(user));
  await Promise.all(opened.map(isLive));
  return { users, chats: opened };
}

/** @param {string} user @param {Partial<ChatOptions>} [options] */
function enter(user, options) {
  const chat = open(url, user, options);
  chats.add(chat);
  return chat;
}

const bodies = (/** @type {readonly Message[]} */ messages) => messages.map(({ body }) => body);

test("a message is visible at once, and its check marks follow", { skip }, async () => {
  const {
    users: [ann, bob],
    chats: [a, b],
  } = await people("ann", "bob");
  const talk = a.talk(`u:${bob}`);
  /** @type {string[]} */
  const states = [];
  talk.messages.subscribe(([message]) => {
    if (message && states.at(-1) !== message.state) states.push(message.state);
  });
  const sending = talk.send("hi");
  assert.equal(talk.messages.value[0].state, "waiting");
  const { key } = talk.messages.value[0];
  assert.equal((await sending).key, key);
  const other = b.talk(`u:${ann}`);
  assert.deepEqual(bodies(await until(other.messages, ({ length }) => length)), ["hi"]);
  assert.equal(other.firstUnread.value?.body, "hi");
  await until(b.unread, (unread) => unread === 1);
  other.read();
  await until(b.unread, (unread) => unread === 0);
  await until(talk.messages, ([message]) => message.state === "read" && message.key === key);
  // The second state is missing if the reading is known first.
  assert.deepEqual(
    states.filter((state) => state !== "delivered"),
    ["waiting", "sent", "read"],
  );
});

test("reactions, edits, votes and stars belong to their message", { skip }, async () => {
  const {
    users: [ann, bob],
    chats: [a, b],
  } = await people("ann", "bob");
  const [mine, theirs] = [a.talk(`u:${bob}`), b.talk(`u:${ann}`)];
  await mine.send({ body: "lunch at 12", mentions: [bob] });
  await mine.poll("where?", ["here", "there"]);
  await until(mine.messages, ({ length }) => length === 2);
  const [lunch, poll] = await until(theirs.messages, ({ length }) => length === 2);
  assert.deepEqual(lunch.mentions, [bob]);
  await theirs.react(lunch, "👍");
  await theirs.react(lunch, "🎉");
  await theirs.vote(poll, [1]);
  await mine.edit(mine.messages.value[0], "lunch at 1");
  // Only the author can edit.
  await theirs.edit(lunch, "no lunch");
  await theirs.star(lunch, true);
  const [edited, voted] = await until(
    mine.messages,
    ([first, second]) => first.edited && first.reactions[0]?.emoji === "🎉" && second.poll?.options[1].users.length,
  );
  assert.equal(edited.body, "lunch at 1");
  assert.deepEqual(edited.reactions, [{ emoji: "🎉", users: [bob] }]);
  assert.deepEqual(voted.poll, {
    question: "where?",
    many: false,
    options: [
      { text: "here", users: [] },
      { text: "there", users: [bob] },
    ],
  });
  await until(theirs.messages, ([first]) => first.starred && first.body === "lunch at 1");
  assert.equal(mine.messages.value[0].starred, false);
  assert.equal(a.unread.value, 0, "silent messages count as unread");
  await mine.erase(mine.messages.value[0]);
  const [erased] = await until(theirs.messages, ([first]) => first.erased);
  assert.equal(erased.body, "");
  assert.deepEqual(erased.reactions, []);
});

test("messages written offline are sent later, in order and once", { skip }, async () => {
  const {
    users: [ann, bob],
    chats: [a, b],
  } = await people("ann", "bob");
  const store = memoryStore();
  // Nobody listens at this address.
  const offline = open("http://127.0.0.1:1", ann, { store, login: { user: ann, password: "correct horse" } });
  const talk = offline.talk(`u:${bob}`);
  for (let i = 0; i < 5; i++) talk.send(`${i}`);
  const messages = await until(talk.messages, ({ length }) => length === 5);
  assert.deepEqual(new Set(messages.map(({ state }) => state)), new Set(["waiting"]));
  assert.equal(await talk.discard(messages[2]), true);
  assert.deepEqual(bodies(talk.messages.value), ["0", "1", "3", "4"]);
  await offline.close();
  await a.close();
  const online = enter(ann, { store });
  await until(
    online.talk(`u:${bob}`).messages,
    (all) => all.length === 4 && all.every(({ state }) => state !== "waiting"),
  );
  const received = await until(b.talk(`u:${ann}`).messages, ({ length }) => length >= 4);
  assert.deepEqual(bodies(received), ["0", "1", "3", "4"]);
});

test("a second device begins at the list, and loads older messages on demand", { skip }, async () => {
  const {
    users: [ann, bob],
    chats: [a, b],
  } = await people("ann", "bob");
  const talk = a.talk(`u:${bob}`);
  for (let i = 0; i < 130; i++) talk.send(`${i}`);
  await until(talk.messages, (all) => all.length === 130 && all.every(({ state }) => state !== "waiting"));
  await talk.set({ pinned: true });
  await talk.react(talk.messages.value[3], "🎈");
  let events = 0;
  const second = enter(ann, {
    trace: (direction, what) => {
      events += Number(direction === "in" && "n" in Object(what));
    },
  });
  await isLive(second);
  assert.ok(events < 5, `${events} events of the log were sent`);
  const [entry] = await until(second.conversations, ([first]) => first?.pinned);
  assert.equal(entry.last?.body, "129");
  const other = second.talk(`u:${bob}`);
  await until(other.messages, ({ length }) => length >= 50);
  while (await other.earlier(40));
  const all = other.messages.value;
  assert.deepEqual(
    bodies(all),
    Array.from({ length: 130 }, (_, i) => `${i}`),
  );
  assert.equal(all[3].reactions[0]?.emoji, "🎈");
  assert.ok(b);
});

test("after a long absence, the events that the cluster still has arrive in order", { skip }, async () => {
  const {
    users: [ann, bob],
    chats: [a, b],
  } = await people("ann", "bob");
  await a.talk(`u:${bob}`).send("before");
  const store = memoryStore();
  const old = enter(bob, { store });
  await isLive(old);
  await old.close();
  for (const text of ["one", "two"]) await a.talk(`u:${bob}`).send(text);
  // The cluster deletes old events after 30 days. This socket tells the client that it has.
  const Late = class extends WebSocket {
    /** @param {string | symbol} event @param {any[]} given @override */
    emit(event, ...given) {
      if (event === "message") given[0] = `${given[0]}`.replace('"resumed":true', '"resumed":false,"reason":"trimmed"');
      return super.emit(event, ...given);
    }
  };
  const back = enter(bob, { store, WebSocket: /** @type {any} */ (Late) });
  await isLive(back);
  const stored = /** @type {Row[]} */ (
    await store.read("messages", { from: [`u:${ann}`], to: [`u:${ann}`, "\uffff"] })
  );
  assert.deepEqual(
    stored.map(({ body }) => body),
    ["before", "one", "two"],
  );
  await until(back.unread, (unread) => unread === 3);
  assert.deepEqual(bodies(await until(back.talk(`u:${ann}`).messages, ({ length }) => length === 3)), [
    "before",
    "one",
    "two",
  ]);
  assert.ok(b);
});

test("a jump to an old message leaves a gap, which closes", { skip }, async () => {
  const {
    users: [ann, bob],
    chats: [a],
  } = await people("ann", "bob");
  const talk = a.talk(`u:${bob}`);
  for (let i = 0; i < 300; i++) talk.send(`${i}`);
  const sent = await until(talk.messages, (all) => all.length === 300 && all.every(({ state }) => state !== "waiting"));
  const second = enter(ann);
  const other = second.talk(`u:${bob}`);
  await until(other.messages, ({ length }) => length >= 50);
  const old = await other.find(sent[40].mid ?? "");
  assert.equal(old?.body, "40");
  await other.around(/** @type {Message} */ (old));
  const withGap = other.messages.value;
  const gap = withGap.findIndex(({ gapAfter }) => gapAfter);
  assert.ok(gap > 0 && Number(withGap[gap + 1].body) > Number(withGap[gap].body) + 1);
  for (let next; (next = other.messages.value.find(({ gapAfter }) => gapAfter));) await other.around(next);
  while (await other.earlier(100));
  assert.deepEqual(
    bodies(other.messages.value),
    Array.from({ length: 300 }, (_, i) => `${i}`),
  );
});

test("a group has members, roles, a link and changes in its messages", { skip }, async () => {
  const {
    users: [ann, bob, cat],
    chats: [a, b, c],
  } = await people("ann", "bob", "cat");
  const group = await a.createGroup("Trip", [bob]);
  const link = await group.link();
  const joined = await c.joinGroup(link?.secret ?? "");
  const { members } = await until(group.group, (value) => value.members.length === 3);
  assert.deepEqual(
    members.map(({ user, role }) => [user, role]),
    [
      [ann, "admin"],
      [bob, "member"],
      [cat, "member"],
    ],
  );
  await group.update({ title: "Long trip", post: "admins" });
  await until(b.conversations, ([first]) => first?.title === "Long trip");
  await until(joined.group, ({ post, myRole }) => post === "admins" && myRole === "member");
  await until(joined.messages, ({ length }) => length);
  await assert.rejects(joined.send("hello"), { code: "forbidden" });
  assert.equal(joined.messages.value.at(-1)?.state, "refused");
  await group.update({ post: "all" });
  joined.again(joined.messages.value.at(-1) ?? assert.fail());
  await until(group.messages, (all) => all.at(-1)?.body === "hello" && all.length === 6);
  assert.deepEqual(
    group.messages.value.filter(({ change }) => change).map(({ change }) => change?.change),
    ["created", "updated", "added", "updated", "updated"],
  );
  await until(b.talk(group.conv).group, (value) => value.link);
  await group.link(false);
  await until(b.talk(group.conv).group, (value) => !value.link);
  await group.remove(bob);
  await until(/** @type {typeof group} */ (b.talk(group.conv)).group, ({ myRole }) => myRole === "gone");
});

test("typing, presence and profiles of others are visible", { skip }, async () => {
  const {
    users: [ann, bob],
    chats: [a, b],
  } = await people("ann", "bob");
  await b.profile({ name: "Bob B." });
  const person = a.person(bob);
  await until(person, ({ online, name }) => online && name === "Bob B.");
  await a.talk(`u:${bob}`).send("hi");
  b.talk(`u:${ann}`).write("hel");
  await until(a.conversations, ([first]) => first?.typing.includes(bob));
  assert.equal(a.conversations.value[0].title, "Bob B.");
  await until(b.conversations, ([first]) => first?.draft === "hel");
  await b.talk(`u:${ann}`).send("hello");
  await until(a.conversations, ([first]) => !first.typing.length && first.last?.body === "hello");
  assert.equal(b.conversations.value[0].draft, "");
  await b.close();
  await until(person, ({ online, lastSeen }) => !online && lastSeen);
});

test("a profile that could not be loaded is loaded on the next connection", { skip }, async (t) => {
  const {
    users: [ann, bob],
    chats: [, b],
  } = await people("ann", "bob");
  await b.profile({ name: "Bob B." });
  /** @type {WebSocket[]} */
  const sockets = [];
  class Kept extends WebSocket {
    /** @param {string} address @param {string[]} protocols */
    constructor(address, protocols) {
      super(address, protocols);
      sockets.push(this);
    }
  }
  const a = enter(ann, { WebSocket: /** @type {any} */ (Kept) });
  await isLive(a);
  const refusal = { code: "unavailable", retry: true, retry_after_ms: 60_000 };
  const refusing = t.mock.method(globalThis, "fetch", async () => Response.json(refusal, { status: 503 }));
  const person = a.person(bob);
  t.after(person.subscribe(() => {}));
  await until(person, ({ online }) => online && refusing.mock.callCount());
  assert.equal(person.value.name, undefined);

  refusing.mock.restore();
  sockets.at(-1)?.terminate();
  await until(person, ({ name }) => name === "Bob B.");
});

test("a subscription renews an old profile, also right after a reading", { skip }, async (t) => {
  const {
    users: [, bob],
    chats: [a, b],
  } = await people("ann", "bob");
  await b.profile({ name: "Bob B." });
  await /** @type {any} */ (a).data.commit([{ table: "people", key: bob, row: { name: "Bob", at: 0 } }]);
  const person = a.person(bob);
  assert.equal(person.value.name, "Bob");
  t.after(person.subscribe(() => {}));
  await until(person, ({ name }) => name === "Bob B.");
});

test("a new device that reads the last message has no badge, also if a reaction follows it", { skip }, async () => {
  const { users, chats } = await people("ann", "bob");
  const toAnn = chats[1].talk(`u:${users[0]}`);
  await toAnn.send("First");
  await toAnn.react(await toAnn.send("Second"), "🎉");
  await until(chats[0].talk(`u:${users[1]}`).messages, (all) => all[1]?.reactions.length);
  const laptop = enter(users[0]);
  const talk = laptop.talk(`u:${users[1]}`);
  const [, second] = await until(talk.messages, (all) => all.length === 2);
  await Promise.all([isLive(laptop), until(laptop.unread, (unread) => unread === 2)]);
  talk.read(second);
  for (const chat of [laptop, chats[0]]) await until(chat.unread, (unread) => unread === 0);
});

test("a notification comes only for unread messages of conversations that are not muted", { skip }, async () => {
  const {
    users: [ann, bob],
    chats: [a, b],
  } = await people("ann", "bob");
  /** @type {string[]} */
  const heard = [];
  b.on("message", ({ body }) => heard.push(body));
  const talk = a.talk(`u:${bob}`);
  await talk.send("1");
  await eventually(() => heard.includes("1"));
  await b.talk(`u:${ann}`).set({ mutedUntil: Date.now() + 60_000 });
  await talk.send("2");
  await talk.send({ body: "3", mentions: [bob] });
  await eventually(() => heard.includes("3"));
  assert.deepEqual(heard, ["1", "3"]);
});

test("in a muted group, a reply to the user's message is announced, and no edit or other reply", async () => {
  const {
    users: [, bob],
    chats: [a, b],
  } = await people("ann", "bob");
  const talk = await a.createGroup("Club", [bob]);
  await until(b.conversations, ({ length }) => length);
  const question = await b.talk(talk.conv).send("question");
  await b.talk(talk.conv).set({ mutedUntil: Date.now() + 600_000 });
  const heard = [];
  b.on("message", ({ body }) => heard.push(body));
  const own = await talk.send("1");
  await talk.send({ body: "2", replyTo: own });
  await talk.edit(own, `@${bob}`, { mentions: [bob] });
  await talk.react(question, "👍");
  await talk.send({ body: "3", replyTo: question });
  await eventually(() => heard.length);
  assert.deepEqual(heard, ["3"]);
  assert.deepEqual((await b.talk(talk.conv).find(own.mid)).mentions, [bob]);
  assert.equal((await b.talk(talk.conv).firstUnseen()).body, "3");
});

test("a new mute of a group lets mentions through, unless it excepts nothing", { skip }, async () => {
  const {
    users: [, bob],
    chats: [a, b],
  } = await people("ann", "bob");
  const heard = [];
  b.on("message", ({ body }) => heard.push(body));
  const club = await a.createGroup("Club", [bob]);
  await club.send("1");
  await eventually(() => heard.includes("1"));
  const exceptionAfter = async (state) => {
    await b.talk(club.conv).set(state);
    return b.conversations.value.find(({ conv }) => conv === club.conv).mutedExcept;
  };
  assert.equal(await exceptionAfter({ mutedUntil: Date.now() + 600_000 }), "mentions");
  await club.send({ body: "2", mentions: [bob] });
  await eventually(() => heard.includes("2"));
  await exceptionAfter({ mutedExcept: "nothing" });
  assert.equal(await exceptionAfter({ mutedUntil: Date.now() + 900_000 }), "nothing");
  await club.send({ body: "3", mentions: [bob] });
  await a.talk(`u:${bob}`).send("4");
  await eventually(() => heard.includes("4"));
  assert.deepEqual(heard, ["1", "2", "4"]);
});

test("words are found in all conversations, newest first", { skip }, async () => {
  const {
    users: [ann, bob, cat],
    chats: [a],
  } = await people("ann", "bob", "cat");
  assert.ok(ann);
  for (const [user, body] of [
    [bob, "Zürich in May"],
    [cat, "may I?"],
    [bob, "nothing"],
    [cat, "zurich, MAY 5"],
  ]) {
    const talk = a.talk(`u:${user}`);
    await talk.send(body);
    await until(talk.messages, (all) => all.at(-1)?.state === "delivered");
  }
  const find = async (/** @type {string} */ words) => {
    const found = [];
    for await (const { body } of a.search(words)) found.push(body);
    return found;
  };
  assert.deepEqual(await find("may"), ["zurich, MAY 5", "may I?", "Zürich in May"]);
  assert.deepEqual(await find("zurich may"), ["zurich, MAY 5", "Zürich in May"]);
});

test("devices are listed, and a removed one is signed out and forgets everything", { skip }, async () => {
  const {
    users: [ann],
    chats: [a],
  } = await people("ann");
  const second = enter(ann, { label: "Old phone" });
  await isLive(second);
  const phone = (await a.devices()).find(({ current }) => !current);
  assert.equal(phone?.label, "Old phone");
  await a.removeDevice(phone?.device ?? "");
  await until(second.link, ({ state }) => state === "signed-out");
  assert.equal(second.me.value, undefined);
  await assert.rejects(a.signIn({ user: ann, password: "wrong horse" }), { code: "unauthenticated" });
});

test("a sign-in replaces the user and all data, but not with a wrong password", { skip }, async () => {
  const {
    users: [ann, bob],
    chats: [a],
  } = await people("ann", "bob");
  await a.close();
  const store = memoryStore();
  const chat = enter(ann, { store });
  await isLive(chat);
  const talk = chat.talk(`u:${bob}`);
  await talk.send("from ann");
  await until(talk.messages, ([message]) => message?.state === "delivered");
  await assert.rejects(chat.signIn({ user: bob, password: "wrong horse" }), { code: "unauthenticated" });
  assert.equal(chat.me.value?.user, ann);
  assert.deepEqual(bodies(talk.messages.value), ["from ann"]);
  assert.equal((await store.read("messages", { from: "", to: ["\uffff"] })).length, 1);
  await talk.send("still ann");
  await chat.signIn({ user: bob, password: "correct horse" });
  await isLive(chat);
  assert.equal(chat.me.value?.user, bob);
  const received = await until(chat.talk(`u:${ann}`).messages, ({ length }) => length === 2);
  assert.deepEqual(
    received.map(({ body, from }) => [body, from]),
    [
      ["from ann", ann],
      ["still ann", ann],
    ],
  );
  await chat.signOut();
  assert.deepEqual([chat.me.value, chat.link.value.state, chat.conversations.value], [undefined, "signed-out", []]);
});

test("with a seal, the nodes have only the encrypted content", { skip }, async () => {
  const reverse = (/** @type {string} */ text) => [...text].reverse().join("");
  /** @type {string[]} */
  const closed = [];
  /** @type {import("../rookery.js").Seal} */
  const seal = {
    async close(conv, { kind, body }) {
      if (body === "broken") throw new Error("no key");
      closed.push(body);
      // A kind with a dot neither counts as unread nor wakes a phone.
      return { kind: kind[0] === "." ? ".sealed" : "sealed", body: reverse(JSON.stringify({ kind, body })) };
    },
    open: async ({ kind = "", body = "" }) => (kind.endsWith("sealed") ? JSON.parse(reverse(body)) : undefined),
  };
  const {
    users: [eve],
    chats: [outside],
  } = await people("eve");
  const [ann, bob] = [`ann-seal-${eve}`, `bob-seal-${eve}`];
  const [a, b] = [enter(ann, { seal }), enter(bob, { seal })];
  await Promise.all([a, b].map(isLive));
  const [toBob, toAnn] = [a.talk(`u:${bob}`), b.talk(`u:${ann}`)];
  const sent = await Promise.all(["one", "two", "three"].map((text) => toBob.send(text)));
  assert.deepEqual(bodies(sent), ["one", "two", "three"]);
  assert.deepEqual(closed, ["one", "two", "three"]);
  const received = await until(toAnn.messages, ({ length }) => length === 3);
  assert.deepEqual(bodies(received), ["one", "two", "three"]);
  await assert.rejects(toBob.send("broken"), /not encrypted: no key/);
  await toAnn.react(received[0], "👍");
  await until(toBob.messages, ([first]) => first?.reactions.length);
  // Another device without an old log reads the same from the history.
  const later = enter(bob, { seal, store: memoryStore() });
  await isLive(later);
  assert.equal((await until(later.conversations, ({ length }) => length))[0].last?.body, "three");
  assert.deepEqual(bodies(await until(later.talk(`u:${ann}`).messages, ({ length }) => length === 3)), [
    "one",
    "two",
    "three",
  ]);
  const plain = enter(bob, { store: memoryStore() });
  await isLive(plain);
  const stored = await until(plain.talk(`u:${ann}`).messages, ({ length }) => length);
  assert.ok(stored.every(({ kind, body }) => kind === "sealed" && !/one|two|three/.test(body)));
  await outside.close();
});
