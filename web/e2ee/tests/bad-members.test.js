// Members with bad keys: the group names them, goes on encrypted, and takes them in when their keys are good.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../tests/support/eventually.js";
import { createKeys } from "../device-chain.js";
import { readPackage } from "../mls.js";
import { Vault } from "../vault.js";
import { FLAWS, decoded, packageWith } from "./bad-packages.js";
import { startDevices } from "./simulated-devices.js";

/** Starts a group of ann, bob and eve. @param {import("node:test").TestContext} t */
async function setUp(t) {
  const { node, enter } = await startDevices(t);
  const [ann, bob, eve] = await Promise.all(["ann", "bob", "eve"].map((user) => enter(user, "phone").is("active")));
  node.groups.set("g:club", ["ann", "bob", "eve"]);
  const state = ann.seal.state("g:club");
  const { now } = Date;
  let ahead = 0;
  t.mock.method(Date, "now", () => now() + ahead);
  const stock = (/** @type {string} */ user) => node.packages.get(`${user}/phone`) ?? assert.fail(user);
  return {
    node,
    ann,
    bob,
    eve,
    stock,
    passMinute: () => (ahead += 60_000),
    /** Waits until ann sees exactly these members as left out. @param {string[]} users */
    names: (...users) => eventually(() => state.value.state === "encrypted" && `${state.value.leftOut}` === `${users}`),
    /** Replaces the packages of eve. @param {import("./bad-packages.js").Flaw} flaw */
    async publish(flaw) {
      const last = await packageWith("eve/phone", await new Vault(eve.store).get("self", "keys"), flaw);
      node.packages.set("eve/phone", { single: [], last });
    },
    /** Ann writes, and bob reads it. @param {string} text */
    async write(text) {
      assert.equal((await ann.send("g:club", text)).kind, "mls");
      assert.deepEqual(await bob.receive(), [text]);
    },
  };
}

test("each package that a library would refuse in a group is refused alone", async () => {
  const keys = await createKeys();
  await readPackage(await packageWith("eve/phone", keys, () => {}), Date.now());
  for (const [name, flaw] of Object.entries(FLAWS))
    await assert.rejects(readPackage(await packageWith("eve/phone", keys, flaw), Date.now()), name);
});

test("a member with a bad package is left out until it is good, and uses up no packages of the others", async (t) => {
  const { eve, stock, node, passMinute, names, publish, write } = await setUp(t);
  const good = stock("eve");
  await publish(FLAWS["a wrong signature of the leaf"]);
  await write("one");
  await names("eve");
  passMinute();
  await write("two");
  assert.equal(stock("bob").single.length, 7);
  node.packages.set("eve/phone", good);
  passMinute();
  passMinute();
  await write("three");
  assert.deepEqual(await eve.receive(), ["?", "?", "three"]);
  await names();
});

for (const [name, signature] of [
  ["forged", `${"B".repeat(85)}A==`],
  ["malformed", "?"],
]) {
  test(`a member with a ${name} chain is left out until it is good, and gets no clear text`, async (t) => {
    const { node, ann, eve, passMinute, names, write } = await setUp(t);
    const good = node.chains.get("eve") ?? [];
    node.chains.set("eve", [good[0].replace(/\S+\n$/, `${signature}\n`)]);
    await write("one");
    await names("eve");
    node.groups.set("g:pair", ["ann", "eve"]);
    await assert.rejects(ann.send("g:pair", "secret"), /chain of eve/);
    await assert.rejects(ann.send("u:eve", "secret"), /chain of eve/);
    node.chains.set("eve", good);
    passMinute();
    await write("two");
    assert.deepEqual(await eve.receive(), ["?", "two"]);
    await names();
  });
}

test("a member who copies the key of another one is left out", async (t) => {
  const { stock, names, publish, write } = await setUp(t);
  stock("bob").single = [];
  await publish(({ leafNode }) => (leafNode.hpkePublicKey = decoded(stock("bob").last).leafNode.hpkePublicKey));
  await write("one");
  await names("eve");
});

test("a member who jumps to the last key generation does not stop the group", async (t) => {
  const { node, ann, bob, eve, write } = await setUp(t);
  const id = "g:club/999999998/0000000000000000";
  await new Vault(eve.store).write([
    { table: "groups", key: ["g:club", id], row: { stream: "g:club", group: { id }, since: 0 } },
    { table: "members", key: id, row: [] },
  ]);
  await eve.send("g:club", "last");
  for (const device of [ann, bob]) assert.deepEqual(await device.receive(), ["last"]);
  node.groups.set("g:club", ["ann", "bob"]);
  await ann.listeners.regrouped({ conv: "g:club", at: Date.now(), by: "ann", change: "removed", users: ["eve"] });
  await write("one");
  await bob.send("g:club", "two");
  assert.deepEqual(await ann.receive(), ["two"]);
  assert.equal(node.messages.filter(({ kind }) => kind === ".mls").length, 2, "both use the new group");
});
