// Tests of programs with a bad store or with contacts without keys: none sends clear text by accident, and none loses its keys.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { memoryStore, openChat } from "../../client/rookery.js";
import { open, skip, start, until } from "../../client/tests/cluster.js";
import { openSeal } from "../seal.js";

let cluster;

before(async () => {
  if (!skip) cluster = await start(1, "", { url: "" });
});
after(() => cluster?.stop());

const unique = (name) => `${name}-${crypto.randomUUID()}`;

function enter(t, user, store, keys, options) {
  t.mock.method(console, "warn", () => {});
  const seal = { close: (...given) => encryption.close(...given), open: (message) => encryption.open(message) };
  const chat = open(cluster.urls[0], user, { store, seal });
  t.after(() => chat.close());
  const encryption = openSeal(chat, keys, options);
  const stop = () => (encryption.stop(), chat.close());
  t.after(stop);
  return { chat, encryption, stop, is: (wanted) => until(encryption.device, ({ state }) => state === wanted) };
}

async function withKeys(t, user = unique("ann"), store = memoryStore(), keys = memoryStore(), options = {}) {
  const device = enter(t, user, store, keys, options);
  await device.is("active");
  return { ...device, user, conv: `u:${user}`, store, keys };
}

/** Returns a user of the library without encryption. */
async function withoutKeys(t) {
  const script = open(cluster.urls[0], unique("script"));
  t.after(() => script.close());
  await until(script.link, ({ state }) => state === "live");
  return script;
}

async function kindOnNode({ chat }, conv, text) {
  const { mid } = await chat.talk(conv).send(text);
  return (await chat.call("GET /v1/messages/{mid}", { mid })).kind;
}

test("a program without a store for its keys is refused, and the error names the store", { skip }, async (t) => {
  const ann = await withKeys(t);
  const { chat } = enter(t, unique("bot"));
  await assert.rejects(chat.talk(ann.conv).send("secret"), /give `openSeal` a store/);
});

test("a program whose first keys cannot be read sends no clear text", { skip }, async (t) => {
  const ann = await withKeys(t);
  const keys = memoryStore();
  const read = (table, range) => (table === "self" ? Promise.reject(new Error("damaged")) : keys.read(table, range));
  const { chat } = enter(t, unique("bot"), memoryStore(), { ...keys, read });
  await assert.rejects(chat.talk(ann.conv).send("secret"), /damaged/);
});

test("one store for the chat and its keys is refused, also behind two objects", { skip }, async (t) => {
  const [one, other] = [memoryStore(), memoryStore()];
  assert.throws(() => enter(t, unique("bot"), one, one), /store of its own/);
  const bot = enter(t, unique("bot"), other, { ...other });
  assert.match((await bot.is("failed")).reason, /store of its own/);
  assert.deepEqual(await other.read("self", { from: "keys", to: "keys" }), []);
});

test("a missing or unreadable store of the chat costs no keys", { skip }, async (t) => {
  const { user, store, keys, stop } = await withKeys(t);
  await stop();
  const damaged = enter(t, user, { ...store, read: () => Promise.reject(new Error("damaged")) }, keys);
  assert.match((await until(damaged.chat.link, ({ refusal }) => refusal)).refusal.message, /damaged/);
  const missing = enter(t, user, undefined, keys);
  assert.match((await missing.is("failed")).reason, /`store`/);
  await Promise.all([damaged.stop(), missing.stop()]);
  await withKeys(t, user, store, keys);
});

test("a store for keys is refused to the next user, even if it names no owner yet", { skip }, async (t) => {
  const owners = (keys) => keys.read("self", { from: "owner", to: "owner" });
  const cy = await withKeys(t);
  for (const hasOwner of [true, false]) {
    const { user, store, keys, encryption, stop } = await withKeys(t);
    await encryption.contact(cy.user);
    await encryption.verify(cy.user);
    await stop();
    if (!hasOwner) await keys.write([{ table: "self", key: "owner" }]);
    const next = enter(t, unique("bob"), memoryStore(), keys);
    assert.match((await next.is("failed")).reason, /belongs to another user/);
    await assert.rejects(next.chat.talk(cy.conv).send("secret"), /belongs to another user/);
    await next.chat.signOut();
    const again = await withKeys(t, user, store, keys);
    assert.equal((await again.encryption.contact(cy.user)).verified, true);
    await again.encryption.verify(cy.user, false);
    assert.deepEqual(await owners(keys), [user]);
  }
});

test("a group is encrypted also if its id lacks the prefix", { skip }, async (t) => {
  const [ann, bob] = await Promise.all([withKeys(t), withKeys(t)]);
  const { conv } = await ann.chat.createGroup("Choir", [bob.user]);
  const { mid } = await ann.chat.talk(conv.slice(2)).send("secret");
  assert.equal((await ann.chat.call("GET /v1/messages/{mid}", { mid })).kind, "mls");
  await until(bob.chat.talk(conv).messages, (all) => all.at(-1)?.body === "secret");
});

test("a user without keys gets clear text, unless the program has forbidden it", { skip }, async (t) => {
  const conv = `u:${(await withoutKeys(t)).user}`;
  const strict = await withKeys(t, undefined, undefined, undefined, { neverClearText: true });
  await assert.rejects(strict.chat.talk(conv).send("secret"), { reasonCode: "seal_users_without_keys" });
  assert.throws(() => openChat({ url: cluster.urls[0], neverClearText: true }), /option of `openSeal`/);
  const { chat } = await withKeys(t);
  const { mid } = await chat.talk(conv).send("hello");
  assert.equal((await chat.call("GET /v1/messages/{mid}", { mid })).body, "hello");
});

test("a newcomer encrypts from the first message, also beside a member without keys", { skip }, async (t) => {
  const [ann, bob, cy, script] = await Promise.all([withKeys(t), withKeys(t), withKeys(t), withoutKeys(t)]);
  const group = await ann.chat.createGroup("Choir", [bob.user]);
  await group.send("secret");
  for (const { user } of [script, cy]) await group.add(user);
  await ann.stop();
  assert.equal(await kindOnNode(cy, group.conv, "hello"), "mls");
  await until(bob.chat.talk(group.conv).messages, (all) => all.at(-1)?.body === "hello");
});

test("a group with a member without keys stays clear, until a member encrypts it", { skip }, async (t) => {
  const [ann, bob, script] = await Promise.all([withKeys(t), withKeys(t), withoutKeys(t)]);
  const { conv } = await ann.chat.createGroup("Choir", [bob.user, script.user]);
  for (const member of [ann, bob]) assert.equal(await kindOnNode(member, conv, "hello"), "text");
  await ann.encryption.encryptGroup(conv);
  assert.equal(await kindOnNode(ann, conv, "secret"), "mls");
  await until(bob.chat.talk(conv).messages, (all) => all.at(-1)?.body === "secret");
  assert.equal(await kindOnNode(bob, conv, "secret"), "mls");
});
