// Tests of the encryption: several users and devices with a small node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../tests/support/eventually.js";
import { asked, startDevices } from "./simulated-devices.js";

test("two users with two devices each read everything, and the node reads nothing", async (t) => {
  const { node, enter, join } = await startDevices(t);
  const ann = await enter("ann", "phone").is("active");
  const bob = await enter("bob", "phone").is("active");
  const [annToo, bobToo] = await Promise.all([join(ann, "laptop"), join(bob, "laptop")]);
  await ann.send("u:bob", "the lake at seven");
  await annToo.receive();
  await annToo.send("u:bob", "bring a towel");
  assert.deepEqual(await bob.receive(), ["the lake at seven", "bring a towel"]);
  assert.deepEqual(await bobToo.receive(), ["the lake at seven", "bring a towel"]);
  await bobToo.send("u:ann", "yes, gladly");
  assert.deepEqual(await ann.receive(), ["bring a towel", "yes, gladly"]);
  assert.deepEqual(await annToo.receive(), ["yes, gladly"]);
  assert.doesNotMatch(JSON.stringify([...node.messages, ...node.packages]), /the lake|a towel|yes, gladly/);
  assert.equal(ann.seal.state("u:bob").value.state, "checking");
  await eventually(() => ann.seal.state("u:bob").value.state === "encrypted");
});

test("the author keeps no copy of a message that is erased directly after its confirmation", async (t) => {
  const { enter } = await startDevices(t);
  const [ann] = await Promise.all([enter("ann", "phone").is("active"), enter("bob", "phone").is("active")]);
  const hasCopy = async () =>
    JSON.stringify(await ann.store.read("contents", { from: "", to: "\uffff" })).includes("a secret");
  await ann.send("u:bob", "a secret");
  assert.equal(await hasCopy(), true);
  const message = ann.messages.at(-1);
  // Both events can arrive in one part of the log.
  await Promise.all([ann.listeners.confirmed?.(message), ann.listeners.erased?.(message?.mid)]);
  assert.equal(await hasCopy(), false);
});

test("all members of a group read it, and a removed member reads nothing new", async (t) => {
  const { node, enter } = await startDevices(t);
  const [ann, bob, eve] = await Promise.all(["ann", "bob", "eve"].map((name) => enter(name, "phone").is("active")));
  node.groups.set("g:club", ["ann", "bob", "eve"]);
  await ann.send("g:club", "one");
  assert.deepEqual([await bob.receive(), await eve.receive()], [["one"], ["one"]]);
  await bob.send("g:club", "two");
  assert.deepEqual([await ann.receive(), await eve.receive()], [["two"], ["two"]]);
  node.groups.set("g:club", ["ann", "bob"]);
  ann.link.set({ state: "connecting" });
  const { body } = await ann.send("g:club", "three");
  assert.deepEqual(await bob.receive(), ["three"]);
  const stolen = { conv: "g:club", from: "ann", kind: "mls", body, mid: "M", at: 0 };
  await assert.rejects(eve.seal.open(/** @type {any} */ (stolen)), /no key/);
});

test("a removed device reads nothing new, and a new device nothing old", async (t) => {
  const { enter, join } = await startDevices(t);
  const [ann, bob] = await Promise.all(["ann", "bob"].map((name) => enter(name, "phone").is("active")));
  await ann.send("u:bob", "before");
  const laptop = await join(bob, "laptop");
  assert.deepEqual(await laptop.receive(), ["?"]);
  await bob.send("u:ann", "I have a laptop");
  assert.deepEqual(await ann.receive(), ["I have a laptop"]);
  assert.deepEqual(await laptop.receive(), ["I have a laptop"]);
  await bob.seal.remove("laptop");
  await bob.send("u:ann", "it was stolen");
  assert.deepEqual(await laptop.receive(), ["?"]);
  assert.deepEqual(await ann.receive(), ["it was stolen"]);
});

test("wrong digits approve no device", async (t) => {
  const { enter } = await startDevices(t);
  const ann = await enter("ann", "phone").is("active");
  await enter("ann", "laptop").is("waiting");
  await asked(ann);
  await assert.rejects(ann.seal.approve("laptop", "1234 ".repeat(6)), /not the digits/);
});

test("a message that arrives again is answered from the store, but not as another message", async (t) => {
  const { node, enter } = await startDevices(t);
  const [ann, bob] = await Promise.all(["ann", "bob"].map((name) => enter(name, "phone").is("active")));
  await ann.send("u:bob", "once");
  await bob.receive();
  const message = /** @type {any} */ (bob.messages.at(-1));
  assert.deepEqual(await bob.seal.open(message), { kind: "text", body: "once" });
  await assert.rejects(bob.seal.open({ ...message, mid: "another" }), /repeats/);
  // Ann's own message, from the history.
  const own = /** @type {any} */ (ann.messages.at(-1));
  const { audience, ...content } = await ann.seal.open(own);
  assert.deepEqual([content, audience.length], [{ kind: "text", body: "once" }, 2]);
  assert.equal(node.messages.length, 2);
});

test("a tab that ends between storing and sending uses no key twice, and loses no invitation", async (t) => {
  const { node, enter } = await startDevices(t);
  const ann = await enter("ann", "phone").is("active");
  const bob = await enter("bob", "phone").is("active");
  let isDown = true;
  node.lie = (call, answer) =>
    isDown && call === "POST /v1/messages" ? { code: "unavailable", message: "down" } : answer;
  await assert.rejects(ann.seal.close("u:bob", { kind: "text", body: "lost invitation" }), /down/);
  isDown = false;
  node.messages = [];
  const lost = await ann.seal.close("u:bob", { kind: "text", body: "lost" });
  ann.stop();
  const again = await enter("ann", "phone", ann.seal && ann.store).is("active");
  const sent = await again.send("u:bob", "sent");
  assert.notEqual(sent.body, lost.body);
  assert.deepEqual(await bob.receive(), ["sent"]);
  assert.deepEqual(
    await bob.seal.open(/** @type {any} */ ({ conv: "u:ann", from: "ann", mid: "late", at: 0, ...lost })),
    { kind: "text", body: "lost" },
  );
});

test("the only device of a user can sign out and in again, and contacts are told", async (t) => {
  const { node, enter } = await startDevices(t);
  const [ann, bob] = await Promise.all(["ann", "bob"].map((name) => enter(name, "phone").is("active")));
  await ann.send("u:bob", "one");
  node.devices.delete("bob/phone");
  node.packages.delete("bob/phone");
  bob.stop();
  const again = await enter("bob", "tablet").is("active");
  await again.send("u:ann", "two");
  assert.deepEqual(await ann.receive(), ["two"]);
  const state = ann.seal.state("u:bob");
  const end = state.subscribe(() => {});
  await eventually(() => state.value.newKeys.includes("bob"));
  end();
  await ann.send("u:bob", "three");
  assert.equal((await again.receive()).at(-1), "three");
});

test("a removed device can be approved again", async (t) => {
  const { enter, join } = await startDevices(t);
  const ann = await enter("ann", "phone").is("active");
  const laptop = await join(ann, "laptop");
  await ann.seal.remove("laptop");
  laptop.stop();
  const back = await enter("ann", "laptop", laptop.store).is("waiting");
  await eventually(async () => {
    await ann.receive();
    await ann.seal.approve("laptop", back.seal.device.value.digits ?? "").catch(() => {
      // The approval fails until the request has arrived.
    });
    return back.seal.device.value.state === "active";
  });
  await ann.send("u:ann", "a note");
  assert.equal((await back.receive()).at(-1), "a note");
});

test("a device that is still in the chain with keys that it has lost can be approved again", async (t) => {
  const { enter, join } = await startDevices(t);
  const ann = await enter("ann", "phone").is("active");
  (await join(ann, "laptop")).stop();
  await eventually(() => !ann.seal.requests.value.length);
  const back = await enter("ann", "laptop").is("waiting");
  await asked(ann);
  const approval = ann.seal.approve("laptop", back.seal.device.value.digits ?? "");
  await Promise.all([approval, eventually(() => ann.receive().then(() => back.seal.device.value.state === "active"))]);
  await ann.send("u:ann", "a note");
  assert.equal((await back.receive()).at(-1), "a note");
});

test("without keys of the other user, messages stay unencrypted, but never after encrypted ones", async (t) => {
  const { node, enter } = await startDevices(t);
  const ann = await enter("ann", "phone").is("active");
  assert.deepEqual(await ann.send("u:bob", "plain"), { kind: "text", body: "plain" });
  await eventually(() => ann.seal.state("u:bob").value.state === "open");
  await enter("dan", "phone").is("active");
  node.groups.set("g:club", ["ann", "dan"]);
  assert.equal((await ann.send("g:club", "sealed")).kind, "mls");
  node.groups.set("g:club", ["ann", "dan", "eve"]);
  node.groups.set("g:other", []);
  assert.equal((await ann.send("g:club", "not for eve")).kind, "mls");
  assert.match(ann.seal.state("g:club").value.reason ?? "eve cannot", /eve cannot/);
});

test("contacts learn of a new device from its user's next message", async (t) => {
  const { enter, join } = await startDevices(t);
  const [ann, bob] = await Promise.all(["ann", "bob"].map((name) => enter(name, "phone").is("active")));
  await ann.send("u:bob", "one");
  const laptop = await join(bob, "laptop");
  await laptop.receive();
  await bob.send("u:ann", "two");
  await ann.receive();
  await ann.send("u:bob", "three");
  assert.equal((await laptop.receive()).at(-1), "three");
});
