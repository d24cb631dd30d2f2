// Attacks of a node on the keys of users: each one is refused or reported.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createKeys, nextEntry, sign } from "../device-chain.js";
import { OwnDevice } from "../own-device.js";
import { Directory } from "../device-directory.js";
import { createPackage } from "../mls.js";
import { Vault } from "../vault.js";
import { eventually } from "../../tests/support/eventually.js";
import { Device, startDevices } from "./simulated-devices.js";

/** @import { TestContext } from "node:test" */
/** @import { Keys } from "../device-chain.js" */

/** Returns an entry that adds a device. @param {string} user @param {string[]} chain @param {string} device @param {Keys} keys */
const added = async (user, chain, device, keys) =>
  sign(await nextEntry(user, chain, { add: device, key: keys.publicKey }), device, keys);

/** Starts a node with ann and bob, who has a second device that he has removed. @param {TestContext} t */
async function setUp(t) {
  const { node, enter } = await startDevices(t);
  const ann = await enter("ann", "phone").is("active");
  const [phone, laptop] = await Promise.all([createKeys(), createKeys()]);
  const first = await added("bob", [], "phone", phone);
  const second = await sign(await added("bob", [first], "laptop", laptop), "phone", phone);
  const third = await sign(await nextEntry("bob", [first, second], { remove: "laptop" }), "phone", phone);
  /** @param {string} device @param {Keys} keys */
  const publish = async (device, keys) => {
    const { value } = await createPackage(`bob/${device}`, keys, Date.now());
    node.packages.set(`bob/${device}`, { single: [value, value, value], last: value });
  };
  node.chains.set("bob", [first, second, third]);
  await publish("phone", phone);
  /** Ann's device loads the chain of bob again. */
  const look = () => new Directory(new Vault(ann.store), ann.call).devices("bob", 0);
  await look();
  return { node, ann, phone, laptop, chain: [first, second, third], publish, look };
}

/** @param {Device} ann @param {string} body */
const write = (ann, body) => ann.seal.close("u:bob", { kind: "text", body });

test("a swapped key gets no message", async (t) => {
  const { ann, publish } = await setUp(t);
  await publish("phone", await createKeys());
  await assert.rejects(write(ann, "secret"), /no device of bob has keys/);
});

test("an invented device is refused, and nothing is sent to it", async (t) => {
  const { node, ann, chain, publish, look } = await setUp(t);
  const spy = await createKeys();
  const alone = await added("bob", chain, "spy", spy);
  await publish("spy", spy);
  for (const entry of [alone, await sign(alone, "phone", spy), await sign(alone, "laptop", spy)]) {
    node.chains.set("bob", [...chain, entry]);
    await assert.rejects(look(), /forged/);
  }
  await write(ann, "hello");
  assert.deepEqual((await ann.seal.contact("bob"))?.devices, ["phone"]);
  // Nothing is sent to a user whose only known chain is wrong.
  const eve = await new Device(node, "eve", "phone").is("active");
  t.after(() => eve.stop());
  await assert.rejects(write(eve, "secret"), /forged/);
});

test("an entry with another key is refused", async (t) => {
  const { node, chain, phone, look } = await setUp(t);
  node.chains.set("bob", [chain[0].replace(phone.publicKey, (await createKeys()).publicKey), ...chain.slice(1)]);
  await assert.rejects(look(), /forged/);
});

test("a shortened chain brings no removed device back", async (t) => {
  const { node, ann, chain, publish, laptop, look } = await setUp(t);
  await publish("laptop", laptop);
  for (const length of [0, 2]) {
    node.chains.set("bob", chain.slice(0, length));
    assert.deepEqual([...((await look())?.active.keys() ?? [])], ["phone"]);
  }
  assert.equal((await write(ann, "hello")).kind, "mls");
});

test("another chain is reported, and stops messages to a user whose number was compared", async (t) => {
  const { node, ann, publish, look } = await setUp(t);
  const state = ann.seal.state("u:bob");
  const number = (await ann.seal.contact("bob"))?.number;
  /** The node invents new keys of bob. */
  const replace = async () => {
    const keys = await createKeys();
    node.chains.set("bob", [await added("bob", [], "phone", keys)]);
    await publish("phone", keys);
    await look();
  };
  await replace();
  assert.equal((await write(ann, "hello")).kind, "mls");
  await eventually(() => state.value.newKeys.includes("bob"));
  assert.notEqual((await ann.seal.contact("bob"))?.number, number);
  await ann.seal.verify("bob");
  await eventually(() => !state.value.newKeys.length);
  await replace();
  await assert.rejects(write(ann, "secret"), /keys of bob are new/);
  await ann.seal.verify("bob", false);
  assert.equal((await write(ann, "hello")).kind, "mls");
});

test("a message of a group under the name of another member is refused", async (t) => {
  const { node, ann } = await setUp(t);
  const [dan, eve] = await Promise.all(["dan", "eve"].map((name) => new Device(node, name, "phone").is("active")));
  t.after(() => [dan, eve].forEach((device) => device.stop()));
  node.groups.set("g:club", ["ann", "dan", "eve"]);
  await ann.send("g:club", "hello");
  const [invitation, message] = /** @type {any[]} */ (eve.messages);
  await eve.seal.open(invitation);
  await assert.rejects(eve.seal.open({ ...message, from: "dan" }), /dan has not approved/);
  assert.deepEqual(await eve.seal.open(message), { kind: "text", body: "hello" });
});

test("a direct message in the conversation of a third user is refused, and its sender is not asked for it", async (t) => {
  const { node, ann } = await setUp(t);
  const eve = await new Device(node, "eve", "phone").is("active");
  t.after(() => eve.stop());
  await eve.send("u:ann", "this is bob");
  const [invitation, message] = /** @type {any[]} */ (ann.messages);
  const isRefused = async (/** @type {any} */ original) => {
    for (const conv of ["u:bob", "u:ann"])
      await assert.rejects(ann.seal.open({ ...original, conv }), /eve has no part in the conversation/);
  };
  await isRefused(invitation);
  await isRefused(message);
  assert.deepEqual(await new Vault(ann.store).all("wanted"), []);
  await ann.seal.open(invitation);
  await isRefused(message);
  assert.deepEqual(await ann.seal.open(message), { kind: "text", body: "this is bob" });
  // The content is stored by now.
  await isRefused(message);
});

test("a changed request of a new device does not spoil the device chain", async (t) => {
  const { node, ann } = await setUp(t);
  const laptop = await new Device(node, "ann", "laptop").is("waiting");
  t.after(() => laptop.stop());
  const request = await eventually(() => node.messages.find(({ kind }) => kind === ".device"));
  const [, signature] = /^sign laptop (\S+)/m.exec(request.body) ?? [];
  request.body = request.body.replace(signature, `${"A".repeat(86)}==`);
  await ann.receive();
  await eventually(() => ann.seal.requests.value.length);
  await assert.rejects(ann.seal.approve("laptop", laptop.seal.device.value.digits ?? ""), /wrong signature/);
  assert.equal(node.chains.get("ann")?.length, 1);
});

test("a device with the password alone cannot read along", async (t) => {
  const { node, ann } = await setUp(t);
  const spy = await new Device(node, "ann", "spy").is("waiting");
  await spy.seal.beginAnew();
  ann.stop();
  const again = await new Device(node, "ann", "phone", ann.store).is("waiting");
  await new Promise((resolve) => setTimeout(resolve, 500));
  assert.deepEqual(again.seal.device.value, { state: "waiting" }, "the phone asks the user first");
  await again.seal.verify("ann", false);
  await eventually(() => again.seal.device.value.digits);
  [spy, again].forEach((device) => device.stop());
});

test("a node that repeats old messages of a group gets them for no later member", async (t) => {
  const { node, enter } = await startDevices(t);
  const [ann] = await Promise.all(["ann", "bob"].map((name) => enter(name, "phone").is("active")));
  node.groups.set("g:club", ["ann", "bob"]);
  await ann.send("g:club", "old");
  await ann.send("g:club", "on its way");
  const [old, late] = ann.messages.slice(-2);
  const place = (/** @type {unknown} */ message) =>
    Promise.all([ann.listeners.confirmed?.(message), ann.listeners.placed?.(message)]);
  await place(old);
  await ann.listeners.regrouped?.({ conv: "g:club", at: Date.now(), by: "bob", change: "added", users: ["eve"] });
  await place(old);
  await place(late);
  const rows = await new Vault(ann.store).all("contents");
  const readers = [old, late].map(({ mid }) => rows.find((row) => row.mid === mid).users.toSorted());
  assert.deepEqual(readers, [
    ["ann", "bob"],
    ["ann", "bob", "eve"],
  ]);
});

test("a node that hides the own chain gets a new one only after a restore, and only once", async (t) => {
  const { node, enter, join } = await startDevices(t);
  const phone = await enter("ann", "phone").is("active");
  (await join(phone, "laptop")).stop();
  phone.stop();
  const vault = new Vault(phone.store);
  const { length } = node.chains.get("ann") ?? [];
  /** Lets the phone look at its chain. Returns the number of entries that it appends besides those of this chain. */
  const look = async () => {
    let appended = 0;
    /** @type {any} */
    const call = async (/** @type {string} */ name, /** @type {unknown} */ given) => {
      if (name === "POST /v1/devices") return void appended++;
      return name === "GET /v1/users/{user}/devices" ? { entries: [] } : phone.call(name, given);
    };
    const device = new OwnDevice("ann", "phone", vault, new Directory(vault, call));
    await device.started;
    await device.look();
    device.stop();
    return appended - length;
  };
  assert.equal(await look(), 0);
  await vault.write([{ table: "self", key: "restore", row: { era: 1, at: Date.now(), unseen: [] } }]);
  assert.equal(await look(), 1 + length, "one new chain, and the known entries again");
  assert.equal(await look(), 0);
});

/** Returns a function that serves a chain to a device of ann, and tells whether it is active then. @param {Device} device */
function follower(device) {
  device.stop();
  const vault = new Vault(device.store);
  return async (/** @type {string[]} */ entries) => {
    const directory = new Directory(vault, /** @type {any} */ (async () => ({ entries })));
    const own = new OwnDevice("ann", (await keysOf(device)).device, vault, directory);
    own.stop();
    await own.started;
    return own.isIn(await directory.devices("ann", 0));
  };
}

/** @param {Device} device */
const keysOf = (device) => new Vault(device.store).get("self", "keys");

test("a device follows a branch of its chain only if that has all removals", async (t) => {
  const { node, ann, laptop } = await setUp(t);
  const [follows, phone] = [follower(ann), await keysOf(ann)];
  const first = node.chains.get("ann") ?? [];
  const both = [...first, await sign(await added("ann", first, "laptop", laptop), "phone", phone)];
  const removed = [...both, await sign(await nextEntry("ann", both, { remove: "laptop" }), "phone", phone)];
  const branch = [...both, await sign(await added("ann", both, "pc", await createKeys()), "laptop", laptop)];
  const invented = [await added("ann", [], "laptop", laptop)];
  for (const chain of [branch, removed]) assert.equal(await follows(chain), true);
  for (const chain of [branch, invented, first, both, branch]) assert.equal(await follows(chain), false);
  assert.equal(await follows(removed), true);
});

test("a device that has begun anew is not approved by its earlier request", async (t) => {
  const { node, ann } = await setUp(t);
  const laptop = await new Device(node, "ann", "laptop").is("waiting");
  const request = await eventually(() => node.messages.find(({ kind }) => kind === ".device"));
  const approved = [...(node.chains.get("ann") ?? []), await sign(request.body, "phone", await keysOf(ann))];
  await laptop.seal.beginAnew();
  const follows = follower(laptop);
  assert.equal(await follows(approved), false);
  assert.equal(await follows(node.chains.get("ann") ?? []), true);
});

test("an answer is not encrypted for keys that became new after its question", async (t) => {
  const { node, ann, publish } = await setUp(t);
  const thief = await createKeys();
  node.chains.set("bob", [await added("bob", [], "thief", thief)]);
  await publish("thief", thief);
  // The stored chain is recent enough for an answer, and too old for new keys.
  const [row] = await ann.store.read("chains", { from: "bob", to: "bob" });
  await ann.store.write([{ table: "chains", key: "bob", row: { ...row, at: row.at - 60_000 } }]);
  const answer = () => ann.seal.close("u:bob", { kind: ".earlier", body: "{}" });
  await assert.rejects(answer(), { reasonCode: "seal_new_keys" });
  await ann.seal.verify("bob", false);
  assert.equal((await answer()).kind, ".mls");
});
