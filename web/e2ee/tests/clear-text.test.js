// Tests of clear text in encrypted conversations: none leaves, and each one that arrives has a mark.

import assert from "node:assert/strict";
import { test } from "node:test";
import { placeOf } from "../../client/model/row.js";
import { memoryStore } from "../../client/rookery.js";
import { eventually } from "../../tests/support/eventually.js";
import { unmarked } from "../chat-rows.js";
import { startDevices } from "./simulated-devices.js";

/** @import { Device } from "./simulated-devices.js" */
/** @import { TestContext } from "node:test" */

/** Starts a node with a device of ann and one of bob. @param {TestContext} t */
async function setUp(t) {
  const { node, enter: addDevice } = await startDevices(t);
  /** @param {string} user @param {import("../../client/rookery.js").Store} [store] */
  const enter = (user, store) => addDevice(user, "phone", store);
  const [ann, bob] = await Promise.all(["ann", "bob"].map((user) => enter(user).is("active")));
  return { node, enter, ann, bob };
}

/** Returns an unencrypted message for bob. @param {object} [fields] @returns {any} */
const clear = (fields) => ({
  conv: "u:ann",
  from: "ann",
  mid: "01MAJBFTXNGQBH6PV8P4G4870N",
  n: 1,
  seq: 1,
  at: 1_000,
  kind: "text",
  body: "hi",
  ...fields,
});

/** @param {Device} device @param {object} [fields] */
const isMarked = async (device, fields) => (await device.seal.open(clear(fields)))?.client?.unencrypted === true;

test("clear text after an encrypted message has a mark, whatever its date, sender and kind", async (t) => {
  const { ann, bob } = await setUp(t);
  assert.equal(await isMarked(bob), false);
  await ann.send("u:bob", "secret");
  await bob.receive();
  const silent = [".reaction", ".vote", ".edit"].map((kind) => ({ kind, reply_to: "unknown" }));
  for (const fields of [
    { at: 0 },
    { at: Date.now() + 60_000 },
    { from: "bob" },
    { kind: "media" },
    { kind: ".story" },
    ...silent,
  ]) {
    assert.ok(await isMarked(bob, fields), JSON.stringify(fields));
  }
  assert.ok(await isMarked(bob, { client: { unencrypted: false } }));
  assert.equal(await isMarked(bob, { conv: "u:dan", from: "dan" }), false);
});

test("clear text from before the encryption gets no mark when it is loaded again, unless it has changed", async (t) => {
  const { ann, bob } = await setUp(t);
  const [old, edit] = [clear(), clear({ mid: "E", kind: ".edit", reply_to: clear().mid, body: "hello" })];
  await bob.data.commit([
    { table: "messages", key: ["u:ann", placeOf(old)], row: old },
    { table: "notes", key: ["u:ann", old.mid, "E"], row: edit },
  ]);
  await ann.send("u:bob", "secret");
  await bob.receive();
  assert.equal(await isMarked(bob), false);
  assert.deepEqual(await bob.seal.open(edit), { kind: ".edit", body: "hello", client: undefined });
  assert.equal(await bob.seal.open({ ...edit, body: "forged" }), undefined);
  for (const fields of [{ body: "forged" }, { from: "bob" }, { at: 2_000 }])
    assert.ok(await isMarked(bob, fields), JSON.stringify(fields));
});

test("another device of the user removes the mark only from the same message", () => {
  const marked = clear({ client: { unencrypted: true } });
  assert.deepEqual(unmarked(marked, clear()), clear({ client: undefined }));
  assert.equal(unmarked(marked, clear({ body: "other" })), undefined);
  assert.equal(unmarked(marked, marked), undefined);
});

test("a conversation that has shown the lock marks clear text before its first encrypted message", async (t) => {
  const { bob } = await setUp(t);
  await eventually(() => bob.seal.state("u:ann").value.state === "encrypted");
  assert.ok(await isMarked(bob));
});

test("a device that cannot read a conversation sends no clear text into it, if the node hides all keys", async (t) => {
  const { node, enter, ann, bob } = await setUp(t);
  await ann.send("u:bob", "secret");
  bob.stop();
  node.lie = (call, answer) => (call === "GET /v1/users/ann/devices" ? { entries: [] } : answer);
  const emptied = await enter("bob").is("waiting");
  assert.deepEqual(await emptied.receive(), ["?"]);
  await assert.rejects(emptied.send("u:ann", "secret"), { message: /ann cannot receive encrypted/, isDowngrade: true });
  assert.ok(await isMarked(emptied));
});

test("a new member sends no clear text into an encrypted group that has a member without keys", async (t) => {
  const { node, enter, ann, bob } = await setUp(t);
  node.groups.set("g:club", ["ann", "bob"]);
  await ann.send("g:club", "secret");
  const dan = await enter("dan").is("active");
  node.groups.set("g:club", ["ann", "bob", "dan", "eve"]);
  await dan.receive();
  assert.equal((await dan.send("g:club", "hello")).kind, "mls");
  assert.deepEqual(await bob.receive(), ["secret", "hello"]);
});

test("a device that cannot read its keys sends no clear text", async (t) => {
  const { enter } = await setUp(t);
  const damaged = { ...memoryStore(), read: () => Promise.reject(new Error("damaged")) };
  t.mock.method(console, "warn", () => {});
  const dan = await enter("dan", damaged).is("failed");
  await assert.rejects(dan.send("u:ann", "secret"), { message: /cannot encrypt messages: damaged/, isDowngrade: true });
  assert.ok(await isMarked(dan));
});
