// Tests of a device that returns to many waiting messages.

import assert from "node:assert/strict";
import { after, afterEach, before, test } from "node:test";
import { isLive, open, skip, start, until } from "../../client/tests/cluster.js";
import { eventually } from "../../tests/support/eventually.js";
import { Device } from "./backup/devices.js";

/** Number of events that a node sends without an acknowledgement. */
const WINDOW = 128;

let cluster;
const keyless = [];

before(async () => {
  if (!skip) cluster = await start(1, `[limits]\nwindow = ${WINDOW}`, { url: "" });
});
afterEach(() =>
  Promise.all([
    ...Device.running.splice(0).map((device) => device.stop()),
    ...keyless.splice(0).map(({ chat }) => chat.close()),
  ]),
);
after(() => cluster?.stop());

const nameOf = (name) => `${name}-${crypto.randomUUID()}`;
const devices = (...names) => Promise.all(names.map((name) => new Device(cluster.urls[0], nameOf(name)).start()));
const talkOf = (device, { conv }) => device.chat.talk(conv);
const numbered = (count, text = "number") => Array.from({ length: count }, (_, i) => `${text} ${i}`);
const write = (device, peer, texts) => Promise.all(texts.map((text) => talkOf(device, peer).send(text)));
const textsOf = (messages) =>
  messages
    .filter(({ change, kind }) => !change && kind !== ".timer")
    .map(({ erased, body }) => (erased ? "(erased)" : body));
const unreadIn = ({ chat }, { conv }) => chat.conversations.value.find((each) => each.conv === conv).unread;

/** Returns a user without keys, whose messages cost little. */
async function keylessUser() {
  const user = nameOf("cat");
  keyless.push({ chat: open(cluster.urls[0], user), conv: `u:${user}` });
  await isLive(keyless.at(-1).chat);
  return keyless.at(-1);
}

/** Waits until the mailbox of a device has the newest message of a sender. The device need not run. */
function arrived(device, sender, group) {
  const newest = async ({ chat }, { conv }) => {
    const { messages } = await chat.session.call("GET /v1/conversations/{conv}/messages", { conv, limit: 1 });
    return `${messages[0]?.mid} ${messages[0]?.erased}`;
  };
  return eventually(async () => (await newest(device, group ?? sender)) === (await newest(sender, group ?? device)));
}

/** Starts a device whose log stops at a text. `reached` resolves there, and `finish` lets it catch up. */
function startUntil(device, text) {
  const started = device.start();
  const { encryption } = device;
  const real = encryption.open.bind(encryption);
  let release;
  const released = new Promise((resolve) => (release = resolve));
  const reached = new Promise((resolve) => {
    encryption.open = async (message) => {
      if (message.body === text) await (resolve(), released);
      return real(message);
    };
  });
  return { reached, finish: () => reached.then(() => (release(), started)) };
}

test("a backlog of several chats is read and written in batches", { skip }, async (t) => {
  const [ann, bob] = await devices("ann", "bob");
  const cat = await keylessUser();
  const group = await ann.chat.createGroup("Club", [bob.user]);
  for (const peer of [bob, group]) await write(ann, peer, ["hello"]);
  await bob.sees(group, "hello");
  await bob.stop();
  const texts = numbered(36);
  const [direct] = await Promise.all([write(ann, bob, texts), write(ann, group, texts), write(cat, bob, texts)]);
  for (const message of direct.slice(-8)) await talkOf(ann, bob).erase(message);
  await Promise.all([arrived(bob, ann), arrived(bob, ann, group), arrived(bob, cat)]);
  const [reads, writes] = ["read", "write"].map((name) =>
    [bob.store, bob.vault].map((store) => t.mock.method(store, name).mock),
  );
  const started = bob.start();
  // The number of batches must not depend on the speed of the node.
  const received = new Promise((resolve) => (bob.chat.options.trace = (_, { ev }) => ev === "caught_up" && resolve()));
  const unseal = bob.chat.unseal.bind(bob.chat);
  bob.chat.unseal = (...given) => received.then(() => unseal(...given));
  await started;
  const [readCount, writeCount] = [reads, writes].map(([chat, keys]) => chat.callCount() + keys.callCount());
  assert.ok(readCount < 150 && writeCount < 20, `${readCount} reads, ${writeCount} writes`);
  assert.deepEqual(textsOf(await bob.messages(ann)), ["hello", ...texts.slice(0, -8), ...Array(8).fill("(erased)")]);
  assert.deepEqual(textsOf(await bob.messages(group)), ["hello", ...texts]);
  assert.deepEqual(await bob.texts(cat), texts);
});

test(
  "an end before any write of a backlog loses nothing, and a damaged message costs only itself",
  { skip },
  async () => {
    const [ann, bob] = await devices("ann", "bob");
    await bob.stop();
    await write(ann, bob, numbered(3, "first"));
    const { body } = await ann.encryption.close(bob.conv, { kind: "text", body: "damaged" });
    const damaged = `${body.slice(0, -12)}AAAAAAAA${body.slice(-4)}`;
    await ann.chat.call("POST /v1/messages", { to: bob.conv, kind: "mls", body: damaged, cid: "damaged" });
    // Another device of the sender begins a new generation.
    const laptop = await (await ann.protect()).recovered();
    await write(laptop, bob, numbered(3, "second"));
    await arrived(bob, laptop);
    const disks = { store: bob.store, vault: bob.vault };
    let [allowed, hasCaughtUp] = [0, false];
    while (!hasCaughtUp) {
      let left = ++allowed;
      const ended = new Promise((end) => {
        for (const [name, disk] of Object.entries(disks))
          bob[name] = { ...disk, write: (rows) => (left-- > 0 ? disk.write(rows) : new Promise(() => end(false))) };
      });
      bob.launch();
      const caughtUp = new Promise((end) => bob.chat.link.subscribe(({ state }) => state === "live" && end(true)));
      hasCaughtUp = await Promise.race([ended, caughtUp]);
      await bob.stop();
    }
    await Object.assign(bob, disks).start();
    assert.deepEqual(await bob.texts(ann), [...numbered(3, "first"), "", ...numbered(3, "second")]);
    assert.equal(unreadIn(bob, ann), 7);
  },
);

test("clear text before the first encrypted message of a batch gets no mark", { skip }, async () => {
  const [ann, bob] = await devices("ann", "bob");
  await bob.stop();
  const post = (body) => ann.chat.call("POST /v1/messages", { to: bob.conv, kind: "text", body, cid: body });
  for (const text of ["one", "two"]) await post(text);
  await write(ann, bob, ["secret"]);
  await post("three");
  await arrived(bob, ann);
  await bob.start();
  const marks = (await bob.messages(ann)).map(({ body, client }) => [body, !!client?.unencrypted]);
  assert.deepEqual(Object.fromEntries(marks), { one: false, two: false, secret: false, three: true });
});

test("the open chat is shown and written to while the backlog of another one waits", { skip }, async () => {
  const [ann, bob] = await devices("ann", "bob");
  const cat = await keylessUser();
  await write(ann, bob, ["hello"]);
  // The list shows only messages of the log. A repeated one would share the held batch.
  await until(bob.chat.conversations, ([first]) => first?.last?.body === "hello");
  await bob.chat.data.idle;
  await bob.stop();
  await write(cat, bob, numbered(WINDOW));
  await arrived(bob, cat);
  const [first] = await write(ann, bob, ["at six", "at the lake"]);
  await talkOf(ann, bob).edit(first, "at seven");
  await talkOf(ann, bob).setTimer(3_600);
  await arrived(bob, ann);

  const { reached, finish } = startUntil(bob, "number 0");
  const early = talkOf(bob, ann).send("written before the login");
  await reached;
  await early;
  assert.ok((await ann.sees(bob, "written before the login")).expiresAt);
  await write(ann, bob, ["are you there?"]);
  await arrived(bob, ann);
  await bob.sees(ann, "are you there?");
  await write(bob, ann, ["yes"]);
  await ann.sees(bob, "yes");
  const all = ["hello", "at seven", "at the lake", "written before the login", "are you there?", "yes"];
  assert.deepEqual(textsOf(talkOf(bob, ann).messages.value), all);
  assert.equal(bob.chat.link.value.state, "catching-up");

  await finish();
  await eventually(() => !bob.chat.tables.outbox.size);
  assert.deepEqual(textsOf(talkOf(bob, ann).messages.value), all);
  assert.deepEqual(textsOf(await bob.messages(ann)), all);
  assert.deepEqual([unreadIn(bob, ann), unreadIn(bob, cat)], [4, WINDOW]);
});

test("a message to the chat with the backlog waits only for a timer in it", { skip }, async () => {
  const [bob] = await devices("bob");
  const cat = await keylessUser();
  await write(cat, bob, ["hello"]);
  await bob.sees(cat, "hello");
  await bob.stop();
  // The device stops after at least one window, and more than one window before the end.
  await write(cat, bob, numbered(3 * WINDOW + 1));
  await arrived(bob, cat);
  const { reached, finish } = startUntil(bob, `number ${2 * WINDOW}`);
  await reached;
  await write(bob, cat, ["stays"]);

  await talkOf(cat, bob).setTimer(3_600);
  await arrived(bob, cat);
  const call = bob.chat.call.bind(bob.chat);
  const scanned = new Promise((resolve) => (bob.chat.call = (...given) => call(...given).finally(resolve)));
  const sent = write(bob, cat, ["disappears"]);
  await scanned;
  await finish();
  await sent;
  const messages = await until(talkOf(cat, bob).messages, (all) => all.at(-1)?.body === "disappears");
  const disappears = (text) => !!messages.find(({ body }) => body === text).expiresAt;
  assert.deepEqual(["stays", "disappears"].map(disappears), [false, true]);
});

test("the first encrypted message of a chat waits for the clear text before it", { skip }, async () => {
  const [bob] = await devices("bob");
  const cat = await keylessUser();
  await bob.stop();
  await write(cat, bob, numbered(2 * WINDOW + 1));
  await arrived(bob, cat);
  await new Device(cluster.urls[0], cat.chat.user).start();
  const { reached, finish } = startUntil(bob, `number ${WINDOW}`);
  await reached;
  const asked = new Promise((resolve) => bob.chat.on("overtaking", resolve));
  const sent = write(bob, cat, ["secret"]);
  await Promise.race([asked, sent]);
  await finish();
  await sent;
  assert.ok((await bob.messages(cat)).every(({ client }) => !client?.unencrypted));
});
