// Tests of what a device shows and stores after an unlucky order of loads, events and failures.

import assert from "node:assert/strict";
import { after, afterEach, before, test } from "node:test";
import { placeOf } from "../../client/model/row.js";
import { Data } from "../../client/storage/data.js";
import { isLive, open, skip, start, until } from "../../client/tests/cluster.js";
import { eventually } from "../../tests/support/eventually.js";
import { storeCopies } from "../chat-rows.js";
import { Device } from "./backup/devices.js";

let cluster;

before(async () => {
  if (!skip) cluster = await start(1, "", { url: "" });
});
afterEach(() => Promise.all(Device.running.splice(0).map((device) => device.stop())));
after(() => cluster?.stop());

const pair = () =>
  Promise.all(["ann", "bob"].map((name) => new Device(cluster.urls[0], `${name}-${crypto.randomUUID()}`).start()));
const talkOf = (device, { conv }) => device.chat.talk(conv);
const stored = (device, { conv }, mid) => device.chat.messages.find(conv, mid);
const fetchPage = (device, { conv }) => device.chat.history.fetch(conv, { limit: 50 });
const textOf = ({ erased, body }) => (erased ? "(erased)" : body);
const textsOf = (messages) => messages.filter(({ change }) => !change).map(textOf);
const shows = (device, peer, ...texts) =>
  until(talkOf(device, peer).messages, (all) => `${textsOf(all)}` === `${texts}`);
const lists = (device, text) => until(device.chat.conversations, (all) => all[0]?.last && textOf(all[0].last) === text);
const flush = (device) => eventually(() => !device.chat.tables.outbox.size);

async function stores({ store, vault }, text) {
  const tables = ["messages", "notes", "talks", "outbox", "contents", "tasks"];
  const read = (each) => tables.map((table) => each.read(table, { from: "", to: "\uffff" }));
  return JSON.stringify(await Promise.all([store, vault].flatMap(read))).includes(text);
}
const forgets = (device, text) => eventually(async () => !(await stores(device, text)));

async function approve(old, next) {
  await until(old.encryption.requests, (requests) => requests.some(({ device }) => device === next.name));
  await old.encryption.approve(next.name, next.encryption.device.value.digits);
  await until(next.encryption.earlier, ({ state }) => state === "done");
  return next;
}

/** Holds back the next fitting result of a method, and those of overlapping calls. Resolves then with the function that lets all go. */
function delay(object, method, isFitting) {
  const real = object[method].bind(object);
  let release;
  const released = new Promise((resolve) => (release = resolve));
  return new Promise((held) => {
    object[method] = async (...given) => {
      const result = await real(...given);
      if (!isFitting(...given)) return result;
      object[method] = real;
      held(release);
      await released;
      return result;
    };
  });
}

test("a conversation whose history cannot be loaded shows later messages", { skip }, async (t) => {
  const [ann, bob] = await pair();
  await talkOf(bob, ann).send("one");
  await lists(ann, "one");
  const talk = talkOf(ann, bob);
  t.mock.method(ann.chat.history, "fetch", () => Promise.reject(new Error("no network")));
  talk.messages.subscribe(() => {});
  await talk.view.loading;
  await talkOf(bob, ann).send("two");
  await shows(ann, bob, "one", "two");
});

test("a message that is erased while the store reads it is shown as erased", { skip }, async () => {
  const [ann, bob] = await pair();
  const sent = await talkOf(bob, ann).send("secret");
  await lists(ann, "secret");
  await ann.chat.data.idle;
  const held = delay(ann.store, "read", (table, { newestFirst }) => table === "messages" && newestFirst);
  talkOf(ann, bob).messages.subscribe(() => {});
  const release = await held;
  await talkOf(bob, ann).erase(sent);
  await lists(ann, "(erased)");
  release();
  await talkOf(ann, bob).view.loading;
  assert.deepEqual(textsOf(talkOf(ann, bob).messages.value), ["(erased)"]);
});

test("a late page of the history brings no erased text back", { skip }, async () => {
  const [ann, bob] = await pair();
  const sent = await talkOf(bob, ann).send("secret");
  await lists(ann, "secret");
  const held = delay(ann.chat, "unseal", (_, areEvents) => !areEvents);
  const page = fetchPage(ann, bob);
  const release = await held;
  await talkOf(bob, ann).erase(sent);
  await lists(ann, "(erased)");
  release();
  await page;
  assert.equal(await stores(ann, "secret"), false);
});

test("a late page of the history hides no message that another device has sent again", { skip }, async () => {
  const [ann, bob] = await pair();
  for (const text of ["one", "two"]) await talkOf(bob, ann).send(text);
  await shows(ann, bob, "one", "two");
  const laptop = await ann.another();
  const held = delay(laptop.chat, "unseal", ([row]) => row?.conv === bob.conv);
  talkOf(laptop, bob).messages.subscribe(() => {});
  const release = await held;
  await approve(ann, laptop);
  release();
  await talkOf(laptop, bob).view.loading;
  assert.deepEqual(textsOf(talkOf(laptop, bob).messages.value), ["one", "two"]);
  assert.deepEqual(await laptop.texts(bob), ["one", "two"]);
});

test("a message that waits for space is shown when its conversation opens", { skip }, async (t) => {
  const [ann, bob] = await pair();
  await talkOf(bob, ann).send("one");
  await lists(ann, "one");
  await ann.chat.data.idle;
  t.mock.method(console, "warn", () => {});
  t.mock.method(ann.store, "write", () => Promise.reject(new Error("full")));
  await talkOf(bob, ann).send("two");
  await lists(ann, "two");
  await shows(ann, bob, "one", "two");
});

test("a conversation opens whole while another task stores a page of its history", { skip }, async () => {
  const [ann, bob] = await pair();
  for (const text of ["one", "two"]) await talkOf(bob, ann).send(text);
  await lists(ann, "two");
  const laptop = await ann.another();
  const talk = talkOf(laptop, bob);
  const held = delay(laptop.store, "read", (table, { newestFirst }) => table === "messages" && newestFirst);
  await talkOf(bob, ann).send("three");
  await eventually(() => laptop.chat.messages.completeFrom(bob.conv) < Infinity);
  talk.messages.subscribe(() => {});
  const release = await held;
  await fetchPage(laptop, bob);
  release();
  await talk.view.loading;
  assert.equal(talk.messages.value.length, 3);
});

test("an old message that changes during the first read hides no later one", { skip }, async () => {
  const [ann, bob] = await pair();
  const { mid } = await talkOf(bob, ann).send("one");
  for (const text of ["two", "three"]) await talkOf(bob, ann).send(text);
  await lists(ann, "three");
  await ann.chat.data.idle;
  const row = await stored(ann, bob, mid);
  const laptop = await ann.another();
  const talk = talkOf(laptop, bob);
  const last = await talkOf(bob, ann).send("four");
  await eventually(() => stored(laptop, bob, last.mid));
  const held = delay(laptop.store, "read", (table, { newestFirst }) => table === "messages" && newestFirst);
  talk.messages.subscribe(() => {});
  const release = await held;
  await storeCopies(laptop.chat, [row]);
  release();
  await talk.view.loading;
  assert.equal(talk.messages.value.length, 4);
});

test("a page of the history that waits for space is read with its edits", { skip }, async (t) => {
  const [ann, bob] = await pair();
  const first = await talkOf(bob, ann).send("one");
  await talkOf(bob, ann).send("two");
  await talkOf(bob, ann).edit(first, "first");
  await shows(ann, bob, "first", "two");
  const { data, messages } = ann.chat;
  await data.idle;
  const rows = await messages.before(bob.conv, 50);
  await ann.store.write(rows.map((row) => ({ table: "messages", key: [row.conv, placeOf(row)] })));
  // A request that outlasted the test would be rejected by the closing chat.
  const page = await ann.chat.call("GET /v1/conversations/{conv}/messages", { conv: bob.conv, limit: 50 });
  t.mock.method(console, "warn", () => {});
  t.mock.method(ann.store, "write", () => Promise.reject(new Error("full")));
  void ann.chat.history.store(bob.conv, { limit: 50 }, page);
  await eventually(() => data.unstored.size);
  talkOf(ann, bob).reset();
  await shows(ann, bob, "first", "two");
});

test("edits leave all devices with their message, also late ones, and no new device gets them", { skip }, async () => {
  const [ann, bob] = await pair();
  const talk = talkOf(ann, bob);
  const sent = await talk.send("secret");
  await talk.edit(sent, "secret, edited");
  await shows(bob, ann, "secret, edited");
  await talk.erase(sent);
  await shows(bob, ann, "(erased)");
  await talk.edit(sent, "secret, late");
  // Bob gets all events in one order, so he has the late edit by then.
  const group = await ann.chat.createGroup("Choir", [bob.user]);
  await until(bob.chat.conversations, (all) => all.some(({ conv }) => conv === group.conv));
  for (const device of [ann, bob]) await forgets(device, "secret");
  const laptop = await approve(bob, await bob.another());
  await shows(laptop, ann, "(erased)");
  await forgets(laptop, "secret");
});

test("a device that has missed an erasure carries it out at its approval", { skip }, async () => {
  const [ann, bob] = await pair();
  const sent = await talkOf(bob, ann).send("secret");
  await lists(ann, "secret");
  const row = await eventually(() => stored(ann, bob, sent.mid));
  await talkOf(bob, ann).erase(sent);
  await lists(ann, "(erased)");
  const laptop = await ann.another();
  await laptop.chat.data.commit([{ table: "messages", key: [bob.conv, placeOf(row)], row }]);
  // After a long absence, the nodes have nothing of this conversation.
  await laptop.chat.data.commit([{ table: "floors", key: bob.conv, row: 0 }]);
  await approve(ann, laptop);
  await forgets(laptop, "secret");
});

test("edits of erased messages that an earlier release has left are removed at the start", { skip }, async () => {
  const [ann, bob] = await pair();
  const talk = talkOf(ann, bob);
  const [kept, erased] = [await talk.send("first"), await talk.send("second")];
  await talk.edit(kept, "kept");
  await talk.erase(erased);
  await shows(ann, bob, "kept", "(erased)");
  await flush(ann);
  await eventually(() => !ann.chat.tables.purges.size);
  await ann.stop();
  const row = { conv: bob.conv, mid: "E", kind: ".edit", reply_to: erased.mid, body: "secret" };
  await ann.store.write([
    { table: "notes", key: [bob.conv, erased.mid, "E"], row },
    { table: "self", key: "editsChecked" },
  ]);
  await ann.start();
  await forgets(ann, "secret");
  assert.equal(await stores(ann, "kept"), true);
});

test("a refused edit is undone, and the user is told also after a restart", { skip }, async () => {
  const [ann, bob] = await pair();
  const group = await bob.chat.createGroup("Choir", [ann.user]);
  const sent = await talkOf(ann, group).send("at six");
  await flush(ann);
  await ann.stop();
  const edit = { conv: group.conv, cid: "edit", from: ann.user, at: Date.now(), seq: 1e15, kind: ".edit" };
  const row = { ...edit, reply_to: sent.mid, body: "at seven" };
  await new Data(ann.store).commit([{ table: "outbox", key: row.cid, row }]);
  await group.remove(ann.user);
  const started = ann.start();
  assert.equal(await new Promise((resolve) => ann.chat.on("undone", resolve)), group.conv);
  await started;
  await shows(ann, group, "at six");
  await forgets(ann, "at seven");
  await group.add(ann.user);
  await talkOf(ann, group).edit(sent, "at eight");
  await shows(ann, group, "at eight");
});

test("clear text in the outbox is encrypted at the next start, if the contact has keys by then", { skip }, async () => {
  const [url] = cluster.urls;
  const ann = await new Device(url, `ann-${crypto.randomUUID()}`).start();
  const bob = new Device(url, `bob-${crypto.randomUUID()}`);
  bob.chat = open(url, bob.user, { store: bob.store });
  await isLive(bob.chat).finally(() => bob.chat.close());

  // The connection loses the message after the encryption has left it as it is.
  const lost = new Promise((resolve) =>
    ann.chat.leader.dispatcher.attach({ send: (request) => new Promise(() => resolve(request)) }),
  );
  talkOf(ann, bob)
    .send("Still here")
    .catch(() => {
      // The end of the chat rejects the call.
    });
  assert.deepEqual(ann.chat.tables.outbox.get((await lost).cid).sealed, { kind: "text", body: "Still here" });
  await ann.stop();

  await bob.start();
  await ann.start();
  await bob.sees(ann, "Still here");
  const { messages } = await ann.chat.call("GET /v1/conversations/{conv}/messages", { conv: bob.conv });
  assert.deepEqual(
    messages.map(({ kind }) => kind).filter((kind) => kind[0] !== "."),
    ["mls"],
  );
});

test("a story that ended while its reader was away leaves no trace", { skip }, async (t) => {
  const [ann, bob] = await pair();
  await talkOf(ann, bob).send("Hello");
  await bob.sees(ann, "Hello");
  await bob.stop();
  const { mid } = await talkOf(ann, bob).send({ kind: ".story", body: "Too late", ttl: 5 });
  await eventually(async () => (await ann.chat.call("GET /v1/messages/{mid}", { mid })).erased);
  await talkOf(ann, bob).send("Good morning");
  await ann.stop();

  const { now } = Date;
  t.mock.method(Date, "now", () => now() + 25 * 3_600_000);
  await bob.start();
  await bob.sees(ann, "Good morning");
  assert.deepEqual(textsOf(await bob.messages(ann)), ["Hello", "Good morning"]);
});

test("a setting that was changed without a connection leaves the other settings alone", { skip }, async () => {
  const [ann, bob] = await pair();
  const [one, two] = [await talkOf(bob, ann).send("one"), await talkOf(bob, ann).send("two")];
  const laptop = await ann.another();
  await talkOf(ann, bob).set({ archived: true });
  await eventually(() => talkOf(laptop, bob).state.archived);
  await ann.chat.lead(false);
  void talkOf(ann, bob).star(two, true);
  await talkOf(laptop, bob).set({ pinned: true, archived: false });
  await talkOf(laptop, bob).star(one, true);
  ann.chat.link.set({ state: "connecting" });
  await ann.chat.lead(true);

  // A device has no stored settings until it has received its own first change.
  const isMerged = ({ pinned, archived, starred } = {}) =>
    pinned && !archived && `${starred?.toSorted()}` === `${[one.mid, two.mid].sort()}`;
  for (const device of [ann, laptop]) await eventually(() => isMerged(device.chat.messages.summary(bob.conv).state));
  // Earlier releases take the newest message whole.
  await eventually(async () => {
    const { messages } = await ann.chat.call("GET /v1/conversations/{conv}/messages", { conv: ann.conv });
    const states = messages.filter(({ kind }) => kind === ".state").sort((a, b) => a.seq - b.seq);
    return isMerged(JSON.parse(states.at(-1).body));
  });
});

test("the line about the history of a group stays a line on a new device", { skip }, async () => {
  const [ann, bob] = await pair();
  const group = await ann.chat.createGroup("Choir", [bob.user]);
  await ann.encryption.setHistory(group.conv, true);
  await group.send("hello");
  await flush(ann);
  const laptop = await approve(ann, await ann.another());
  await fetchPage(laptop, group);
  assert.deepEqual(textsOf(await laptop.messages(group)), ["hello"]);
});

test("the line about the history of a group keeps its place after a restore of the cluster", { skip }, async () => {
  const [ann, bob] = await pair();
  const group = await ann.chat.createGroup("Choir", [bob.user]);
  await group.send("before");
  await ann.encryption.setHistory(group.conv, true);
  await flush(ann);
  await cluster.restore(await cluster.backup());
  await group.send("after");
  await eventually(async () => `${textsOf(await bob.messages(group))}` === "before,after");
  await bob.chat.data.idle;
  assert.equal(await stores(bob, "after"), true);
  assert.ok((await bob.store.read("notes", { from: "", to: "\uffff" })).every(({ reply_to }) => reply_to));
});

test("the line about the history of a group is no last message of a new device after a restore", { skip }, async () => {
  const [ann, bob] = await pair();
  const group = await ann.chat.createGroup("Choir", [bob.user]);
  await group.send("hello");
  await ann.encryption.setHistory(group.conv, true);
  await flush(ann);
  const laptop = await approve(ann, await ann.another());
  await cluster.restore(await cluster.backup());
  await talkOf(bob, ann).send("marker");
  await lists(laptop, "marker");
  assert.equal(laptop.chat.messages.summary(group.conv).last.body, "hello");
});

test("a late answer with the edit of an erased message is deleted", { skip }, async () => {
  const [ann, bob] = await pair();
  const sent = await talkOf(bob, ann).send("one");
  await talkOf(bob, ann).erase(sent);
  await lists(ann, "(erased)");
  const wanted = { mid: "edit", conv: bob.conv, from: bob.user, target: sent.mid, since: Date.now(), tries: 1, at: 0 };
  await ann.vault.write([
    { table: "wanted", key: "edit", row: wanted },
    { table: "contents", key: ["edit", bob.user], row: { by: bob.user, kind: ".edit", body: "secret" } },
  ]);
  await ann.stop();
  await ann.start();
  await forgets(ann, "secret");
});

test("a device that was closed at its approval learns the deletions of that time", { skip }, async () => {
  const [ann, bob] = await pair();
  await talkOf(bob, ann).send("secret");
  const message = await ann.sees(bob, "secret");
  const laptop = await ann.another();
  await until(ann.encryption.requests, (requests) => requests.length);
  const { digits } = laptop.encryption.device.value;
  await laptop.stop();
  await ann.encryption.approve(laptop.name, digits);
  await talkOf(ann, bob).deleteForMe(message);
  await flush(ann);
  await laptop.start();
  await eventually(() => laptop.chat.tables.deleted.has(message.mid));
});

test("a message that another device sends again appears with its stored reactions", { skip }, async () => {
  const [ann, bob] = await pair();
  const [one, two] = [await talkOf(bob, ann).send("one"), await talkOf(bob, ann).send("two")];
  await talkOf(bob, ann).react(two, "👍");
  // The log must have stored the message. Otherwise it repeats it after the restart.
  await lists(ann, "two");
  await eventually(async () => (await ann.messages(bob)).at(-1)?.reactions.length);
  await ann.chat.data.idle;
  const row = await stored(ann, bob, two.mid);
  await ann.stop();
  await ann.store.write([{ table: "messages", key: [bob.conv, placeOf(row)] }]);
  await ann.start();
  await until(talkOf(ann, bob).messages, (all) => all.at(-1)?.mid === one.mid);
  await storeCopies(ann.chat, [row]);
  await until(talkOf(ann, bob).messages, (all) => all.at(-1).reactions.length);
});

test("a new device has a message that a restore has lost, and the change that got its number", { skip }, async () => {
  const [ann, bob] = await pair();
  const group = await ann.chat.createGroup("Choir", [bob.user]);
  await group.send("kept");
  await bob.sees(group, "kept");
  const backup = await cluster.backup();
  await group.send("lost");
  await bob.sees(group, "lost");
  await cluster.restore(backup);
  await eventually(() => bob.chat.data.era);
  const { n, seq, at } = bob.chat.messages.summary(group.conv).last;
  const d = { conv: group.conv, seq, at: at + 9, by: ann.user, change: "updated", title: "Band" };
  await bob.chat.messages.ingest([{ type: "event", frame: { n, ev: "group", d } }]);
  const laptop = await approve(bob, await bob.another());
  assert.deepEqual(textsOf(await laptop.messages(group)), ["kept", "lost"]);
  assert.ok((await laptop.messages(group)).some(({ change }) => change?.title === "Band"));
});

test("a device keeps nothing of an answer that was meant for another one", { skip }, async () => {
  const [ann, bob] = await pair();
  const sent = await talkOf(bob, ann).send("secret");
  await talkOf(bob, ann).erase(sent);
  await lists(ann, "(erased)");
  const body = JSON.stringify({ messages: [{ mid: sent.mid, kind: "text", body: "secret" }] });
  await talkOf(bob, ann).send({ kind: ".earlier", body });
  await talkOf(bob, ann).send("later");
  await lists(ann, "later");
  await forgets(ann, "secret");
});

test("a text that was encrypted twice because of a crash leaves with its message", { skip }, async () => {
  const [ann, bob] = await pair();
  const held = delay(ann.encryption, "close", () => true);
  talkOf(ann, bob).send("secret").catch(String);
  await held;
  await ann.stop();
  await ann.start();
  await talkOf(ann, bob).erase(await ann.sees(bob, "secret"));
  await forgets(ann, "secret");
});

test("the list shows a last message that a page of the history has made readable", { skip }, async () => {
  const [ann, bob] = await pair();
  await talkOf(bob, ann).send("one");
  await lists(ann, "one");
  const summary = ann.chat.messages.summary(bob.conv);
  const last = { ...summary.last, kind: "mls", body: "" };
  await ann.chat.data.commit([
    { table: "talks", key: bob.conv, row: { ...summary, last } },
    { table: "messages", key: [bob.conv, placeOf(last)], row: last },
  ]);
  await fetchPage(ann, bob);
  assert.equal(ann.chat.messages.summary(bob.conv).last.body, "one");
});

/** Lets the new device of a user get the answer about one text, while a page of the history with its message is on its way. */
async function answerBeforePage() {
  const [ann, bob] = await pair();
  await ann.protect();
  await ann.stop();
  for (const text of ["secret", "last"]) await talkOf(bob, ann).send(text);
  const next = await ann.recovered();
  await lists(next, "last");
  const held = delay(next.chat, "unseal", ([row]) => row?.conv === bob.conv);
  const page = fetchPage(next, bob);
  const release = await held;
  await eventually(() => stores(next, "secret"));
  return { next, bob, store: () => (release(), page) };
}

test("an answer that is faster than its page of the history is shown", { skip }, async () => {
  const { next, bob, store } = await answerBeforePage();
  await store();
  await shows(next, bob, "secret", "last");
});

test("an answer leaves with its cleared chat, also if its message was never stored", { skip }, async () => {
  const { next, bob } = await answerBeforePage();
  await talkOf(next, bob).clear();
  await forgets(next, "secret");
});
