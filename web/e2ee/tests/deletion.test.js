// Tests of deletion for oneself, with a real node: without encryption, and with it.

import assert from "node:assert/strict";
import { after, afterEach, before, test } from "node:test";
import { allMessages } from "../../client/search/archive.js";
import { memoryStore } from "../../client/rookery.js";
import { isLive, open, skip, start, until } from "../../client/tests/cluster.js";
import { eventually } from "../../tests/support/eventually.js";
import { openSeal } from "../seal.js";

let cluster;
const devices = [];

before(async () => {
  if (!skip) cluster = await start(1, "", { url: "" });
});
afterEach(() => Promise.all(devices.splice(0).map((device) => device.stop())));
after(() => cluster?.stop());

class Device {
  store = memoryStore();

  constructor(user, isEncrypted) {
    this.user = user;
    this.conv = `u:${user}`;
    this.vault = isEncrypted ? memoryStore() : undefined;
    devices.push(this);
  }

  /** Opens the stored data. `isOffline`: without a socket, so that no event arrives. */
  async start({ isOffline } = {}) {
    const seal = this.vault && {
      close: async (conv, content) => (content.kind === ".state" ? content : this.encryption.close(conv, content)),
      open: (message) => this.encryption.open(message).catch(() => ({ kind: message.kind, body: "" })),
    };
    const options = { store: this.store, seal, ...(isOffline && { WebSocket: SilentSocket }) };
    this.chat = open(cluster.urls[0], this.user, options);
    this.encryption = this.vault && openSeal(this.chat, this.vault);
    await (isOffline ? this.chat.ready : isLive(this.chat));
    if (this.vault) await until(this.encryption.device, ({ state }) => state !== "starting");
    return this;
  }

  stop() {
    this.encryption?.stop();
    return this.chat.close();
  }

  async restart(options) {
    await this.stop();
    await this.start(options);
  }

  /** Signs in on another device, without approval. */
  another() {
    return new Device(this.user, !!this.vault).start();
  }

  async approve(other, { isPatient } = {}) {
    if (!this.vault) return other;
    const { device } = other.chat.me.value;
    await until(this.encryption.requests, (requests) => requests.some((request) => request.device === device));
    await this.encryption.approve(device, other.encryption.device.value.digits);
    // A start looks for the approval at once.
    if (!isPatient) await other.restart();
    await until(other.encryption.earlier, ({ state }) => state === "done");
    return other;
  }

  talk({ conv }) {
    return this.chat.talk(conv);
  }

  /** Waits until a conversation shows exactly these texts. */
  shows(peer, ...texts) {
    return until(this.talk(peer).messages, (all) => JSON.stringify(bodies(all)) === JSON.stringify(texts));
  }

  /** Waits until the list has exactly these entries, each as its last text and its unread count. */
  lists(...entries) {
    const brief = (all) => all.map(({ last, unread }) => [last?.body, unread]);
    return until(this.chat.conversations, (all) => JSON.stringify(brief(all)) === JSON.stringify(entries));
  }

  async exported(peer) {
    return bodies(await collect(allMessages(this.talk(peer)))).reverse();
  }

  async stores(text) {
    const tables = ["messages", "notes", "talks", "outbox", "drafts", "contents", "tasks"];
    const read = (store) => tables.map((table) => store?.read(table, { from: "", to: "\uffff" }));
    return JSON.stringify(await Promise.all([this.store, this.vault].flatMap(read))).includes(text);
  }

  forgets(text) {
    return eventually(async () => !(await this.stores(text)));
  }

  /** Waits until the log has all that this device has written. */
  flush() {
    return eventually(() => !this.chat.tables.outbox.size);
  }
}

class SilentSocket extends EventTarget {
  close() {}
}

async function collect(items) {
  const all = [];
  for await (const item of items) all.push(item);
  return all;
}

const bodies = (messages) => messages.map(({ body }) => body);
const pair = (isEncrypted) =>
  Promise.all(["ann", "bob"].map((name) => new Device(`${name}-${crypto.randomUUID()}`, isEncrypted).start()));

for (const [how, isEncrypted] of Object.entries({ clear: false, encrypted: true })) {
  test(`${how}: a message that is deleted for oneself leaves all own devices for good`, { skip }, async () => {
    const [ann, bob] = await pair(isEncrypted);
    const laptop = await ann.approve(await ann.another());
    await bob.talk(ann).send("kept");
    const sent = await bob.talk(ann).send("secret");
    await bob.talk(ann).edit(sent, "secret, edited");
    const [, message] = await ann.shows(bob, "kept", "secret, edited");
    await ann.talk(bob).star(message, true);
    await laptop.lists(["secret, edited", 2]);
    await laptop.stop();

    await ann.talk(bob).deleteForMe(message);
    assert.equal(await ann.stores("secret"), false);
    await ann.flush();
    await bob.talk(ann).edit(sent, "secret again");
    await bob.talk(ann).react(sent, "secret");
    for (const device of [await laptop.start(), ann]) {
      await device.lists(["kept", 1]);
      await device.forgets("secret");
      assert.deepEqual(await device.exported(bob), ["kept"]);
      assert.deepEqual(await collect(device.chat.search("secret")), []);
      assert.equal(await device.talk(bob).find(sent.mid), undefined);
      assert.deepEqual(device.talk(bob).state.starred, []);
    }
    await laptop.chat.signOut();
    const later = await ann.another();
    assert.equal((await later.exported(bob)).length, 1);
    await until(later.chat.conversations, ([{ last, unread }]) => last && last.mid !== sent.mid && unread === 1);
    await bob.shows(ann, "kept", "secret again");
  });

  test(`${how}: a deleted chat stays away on new devices, and returns with a new message`, { skip }, async () => {
    const [ann, bob] = await pair(isEncrypted);
    await ann.talk(bob).send("secret of Ann");
    const sent = await bob.talk(ann).send("secret of Bob");
    await ann.lists(["secret of Bob", 1]);
    await ann.talk(bob).set({ archived: true });
    await ann.talk(bob).delete();
    assert.deepEqual([ann.chat.conversations.value, await ann.stores("secret")], [[], false]);
    await ann.flush();
    await bob.talk(ann).edit(sent, "secret again");

    const later = await ann.another();
    assert.deepEqual([await later.exported(bob), later.chat.conversations.value], [[], []]);
    await ann.approve(later);
    assert.equal(later.chat.tables.cuts.size, 1, "the new device can pass the deletion on");
    assert.deepEqual([ann.chat.conversations.value, later.chat.conversations.value], [[], []]);
    await bob.talk(ann).send("new");
    for (const device of [ann, later]) {
      const [entry] = await device.lists(["new", 1]);
      assert.equal(entry.archived, false);
      await device.shows(bob, "new");
      await device.forgets("secret");
    }
    await until((await ann.another()).chat.conversations, ([entry]) => entry.unread === 1);
    const [, unread] = await bob.shows(ann, "secret of Ann", "secret again", "new");
    assert.equal(unread.state, "delivered");
  });

  test(`${how}: clearing without a connection spares what the device has not received or sent`, { skip }, async () => {
    const [ann, bob] = await pair(isEncrypted);
    const laptop = await ann.approve(await ann.another());
    await bob.talk(ann).send("secret");
    await ann.lists(["secret", 1]);
    await ann.restart({ isOffline: true });
    await bob.talk(ann).send("missed");
    await laptop.shows(bob, "secret", "missed");
    await laptop.talk(bob).send("from the laptop");
    void ann.talk(bob).send("waiting");
    await ann.talk(bob).clear();
    await ann.forgets("secret");
    await ann.restart();
    for (const device of [ann, laptop]) {
      await device.shows(bob, "missed", "from the laptop", "waiting");
      await device.lists(["waiting", 1]);
    }
    await bob.shows(ann, "secret", "missed", "from the laptop", "waiting");
  });

  test(`${how}: forged and damaged deletions delete nothing`, { skip }, async () => {
    const [ann, bob] = await pair(isEncrypted);
    const { mid } = await bob.talk(ann).send("kept");
    const deletion = { conv: bob.conv, mid };
    const forged = { kind: ".delete", body: JSON.stringify([deletion]), client: { deletion } };
    await bob.talk(ann).send(forged);
    await ann.talk(bob).send(forged);
    if (isEncrypted) await ann.chat.call("POST /v1/messages", { to: ann.conv, cid: "without-keys", ...forged });
    const future = { conv: bob.conv, epoch: ann.chat.data.position.epoch, n: 1e9, at: 1e14, seq: 1e9 };
    for (const body of ["{", "[null,7]", JSON.stringify([future, { conv: bob.conv }, { conv: bob.conv, mid: "" }])])
      await ann.talk(ann).send({ kind: ".delete", body });
    await ann.flush();
    await bob.talk(ann).send("later");
    await ann.shows(bob, "kept", "later");
    await (await ann.approve(await ann.another())).shows(bob, "kept", "later");
  });
}

test("a deletion on a device without approval reaches the others after the approval", { skip }, async () => {
  const [ann, bob] = await pair(true);
  await bob.talk(ann).send("secret");
  await ann.shows(bob, "secret");
  const laptop = await ann.another();
  await laptop.talk(bob).delete();
  await eventually(() => [...laptop.chat.tables.outbox.values()].some(({ refusal }) => refusal));
  assert.equal(await ann.stores("secret"), true);
  await ann.approve(laptop, { isPatient: true });
  for (const device of [ann, laptop]) {
    await device.lists();
    await device.forgets("secret");
  }
});

test("a deleted group returns with a message or a new membership, and not with other changes", { skip }, async () => {
  const [ann, bob] = await pair(false);
  await ann.talk(bob).send("hello");
  await ann.talk(bob).delete();
  const group = await bob.chat.createGroup("Lake", [ann.user]);
  await ann.lists([undefined, 0]);
  await ann.talk(group).delete();
  await ann.lists();
  await group.send("secret");
  await ann.lists(["secret", 1]);
  await ann.talk(group).delete();
  await group.update({ title: "Sea" });
  await group.remove(ann.user);
  await ann.shows(group, "", "");
  await ann.flush();
  for (const device of [ann, await ann.another()]) assert.deepEqual(device.chat.conversations.value, []);
  await group.add(ann.user);
  await ann.lists([undefined, 0]);
});

test("clearing the notes to oneself keeps the settings and deletions of other chats", { skip }, async () => {
  const [ann, bob] = await pair(false);
  await ann.talk(bob).deleteForMe(await ann.talk(bob).send("secret"));
  await ann.talk(bob).set({ pinned: true });
  await ann.talk(ann).send("secret note");
  await ann.talk(ann).delete();
  await ann.flush();
  const later = await ann.another();
  assert.equal((await later.lists([undefined, 0]))[0].pinned, true);
  assert.deepEqual([await later.exported(ann), await later.exported(bob)], [[], []]);
  await later.forgets("secret");
});

test(
  "a long chat is cleared in a full store, and the next start completes an interrupted purge",
  { skip },
  async (t) => {
    t.mock.method(console, "warn", () => {});
    const [ann, bob] = await pair(false);
    await Promise.all(Array.from({ length: 450 }, () => bob.talk(ann).send("secret")));
    await ann.lists(["secret", 450]);
    const { write, read } = ann.store;
    const failWhen = (isFailing) => {
      ann.store.write = async (rows) => ((await isFailing(rows)) ? Promise.reject(new Error("full")) : write(rows));
    };
    const count = async () => (await read("messages", { from: "", to: "\uffff" })).length;
    // Only the record of the deletion fits. A browser has its side store for that.
    failWhen(async (rows) => rows.some(({ table, row }) => row && table !== "outbox") && (await count()));
    await ann.talk(bob).clear();
    assert.equal(await ann.stores("secret"), false);

    failWhen((rows) => rows.some(({ table, row }) => table === "messages" && !row));
    await bob.talk(ann).send("secret");
    await ann.lists(["secret", 1]);
    await ann.talk(bob).clear();
    assert.deepEqual([await ann.exported(bob), await count()], [[], 1]);
    ann.store.write = write;
    await ann.restart({ isOffline: true });
    await ann.forgets("secret");
  },
);

test("a deleted message leaves no copy of an edit that only the encryption has got", { skip }, async () => {
  const [ann, bob] = await pair(true);
  const sent = [];
  for (const text of ["first", "second", "third"]) sent.push(await bob.talk(ann).send(text));
  const [first, , third] = await ann.shows(bob, "first", "second", "third");
  await ann.talk(bob).deleteForMe(first);
  await ann.flush();
  const archive = await cluster.backup();
  await bob.restart();
  await ann.restart({ isOffline: true });
  for (const message of sent) await bob.talk(ann).edit(message, `edited ${message.body}`);
  // A page can close between the decryption and the write of the chat. After the restore, no node repeats these edits.
  const { messages } = await ann.chat.call("GET /v1/conversations/{conv}/messages", { conv: bob.conv });
  for (const edit of messages.filter(({ reply_to }) => reply_to))
    await ann.encryption.open({ ...edit, conv: bob.conv });
  assert.equal(await ann.stores("edited first"), true);
  await bob.stop();
  await cluster.restore(archive);
  await ann.restart();
  await ann.forgets("edited first");
  await ann.talk(bob).deleteForMe(third);
  assert.deepEqual([await ann.stores("edited third"), await ann.stores("edited second")], [false, true]);
  await ann.talk(bob).clear();
  assert.equal(await ann.stores("edited"), false);
});

test("a restore brings no deleted message back, and its reused numbers delete no new one", { skip }, async () => {
  const [ann, bob] = await pair(false);
  await bob.talk(ann).send("secret");
  const archive = await cluster.backup();
  for (const device of [ann, bob]) await device.restart();
  for (let i = 0; i < 5; i++) await bob.talk(ann).send("secret and lost");
  await ann.lists(["secret and lost", 6]);
  await ann.talk(bob).delete();
  await ann.flush();
  await cluster.restore(archive);
  for (const device of [ann, bob]) await device.restart();
  assert.deepEqual(ann.chat.conversations.value, []);
  await bob.talk(ann).send("new");
  await ann.lists(["new", 1]);
  await ann.shows(bob, "new");
  await ann.forgets("secret");
});
