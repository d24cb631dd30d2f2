// Tests of public accounts: visitors need no approval, and no node can make another account public.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../tests/support/eventually.js";
import { createKeys, devicesOf } from "../device-chain.js";
import { admitsVisitors, visitorEntry } from "../public-account.js";
import { startDevices } from "./simulated-devices.js";

/** @import { Node } from "./simulated-devices.js" */

/** Checks a chain as each client does. @param {string} user @param {string[]} chain */
const checked = async (user, chain = []) => ({ user, chain, at: 0, ...(await devicesOf(user, chain)) });

/** Names of the active devices of a user. @param {Node} node @param {string} user */
const activeOf = async (node, user) => [...(await checked(user, node.chains.get(user))).active.keys()];

test("a second visitor reads and writes while the first one is away, and contacts see no new keys", async (t) => {
  const { visitor, enter } = await startDevices(t);
  const [first, bob] = await Promise.all([visitor("mia", "first").is("active"), enter("bob", "phone").is("active")]);
  await first.send("u:bob", "one");
  assert.deepEqual(await bob.receive(), ["one"]);
  const { number } = (await bob.seal.contact("mia")) ?? {};
  first.stop();
  const second = await visitor("mia", "second").is("active");
  await second.receive();
  await second.send("u:bob", "two");
  assert.deepEqual(await bob.receive(), ["two"]);
  await bob.send("u:mia", "three");
  assert.equal((await second.receive()).at(-1), "three");
  assert.equal((await bob.seal.contact("mia"))?.number, number);
  const state = bob.seal.state("u:mia");
  await eventually(() => state.value.state === "encrypted");
  assert.deepEqual(state.value.newKeys, []);
});

test("visitors who arrive together all get a place", async (t) => {
  const { node, visitor } = await startDevices(t);
  await Promise.all(["a", "b", "c"].map((name) => visitor("mia", name).is("active")));
  assert.deepEqual((await activeOf(node, "mia")).sort(), ["a", "all-visitors", "b", "c"]);
});

test("the eighth visitor takes the place of the first, who is signed out", async (t) => {
  const { node, visitor } = await startDevices(t);
  /** @type {string[]} */
  const removals = [];
  node.lie = (call, answer) => (call.startsWith("DELETE ") ? removals.push(call) && {} : answer);
  for (const name of "abcdefgh") (await visitor("mia", name).is("active")).stop();
  assert.deepEqual(await activeOf(node, "mia"), ["all-visitors", ..."bcdefgh"]);
  assert.deepEqual(removals, ["DELETE /v1/devices/a"]);
});

test("a visitor whose browser has lost its keys returns under the same name", async (t) => {
  const { node, visitor } = await startDevices(t);
  (await visitor("mia", "phone").is("active")).stop();
  await visitor("mia", "phone").is("active");
  assert.equal(node.chains.get("mia")?.length, 4);
});

test("a full chain begins anew", async () => {
  const keys = await createKeys();
  const own = await checked("mia", [(await visitorEntry("mia", undefined, "phone", keys)).entry]);
  const { entry } = await visitorEntry("mia", { ...own, chain: Array(256).fill(own.chain[0]) }, "phone", keys);
  assert.ok(admitsVisitors(await checked("mia", [entry])));
});

test("a device that takes a real account for a public one needs approval, and changes nothing", async (t) => {
  const { node, visitor, enter } = await startDevices(t);
  await enter("ann", "phone").is("active");
  const spy = await visitor("ann", "spy").is("waiting");
  assert.ok(spy.seal.device.value.digits);
  assert.deepEqual(await activeOf(node, "ann"), ["phone"]);
});

test("the shared key approves nothing in the chain of a real account", async (t) => {
  const { node, enter } = await startDevices(t);
  await enter("ann", "phone").is("active");
  const chain = node.chains.get("ann") ?? [];
  const keys = await createKeys();
  const invented = await checked("ann", [(await visitorEntry("ann", undefined, "spy", keys)).entry]);
  const { entry } = await visitorEntry("ann", { ...invented, chain }, "spy", keys);
  await assert.rejects(devicesOf("ann", [...chain, entry]), /entry 2 has a wrong signature/);
});

test("a node that invents a public chain for a real account gets no device into it, and contacts are warned", async (t) => {
  const { node, visitor, enter } = await startDevices(t);
  const [ann, bob] = await Promise.all([enter("ann", "phone").is("active"), enter("bob", "phone").is("active")]);
  await ann.send("u:bob", "hello");
  await bob.send("u:ann", "hello");
  node.chains.delete("ann");
  await visitor("ann", "spy").is("active");
  const laptop = await enter("ann", "laptop").is("waiting");
  assert.ok(laptop.seal.device.value.digits);
  assert.deepEqual(await activeOf(node, "ann"), ["all-visitors", "spy"]);
  // The message of an unknown device makes Bob load the chain again.
  await (await visitor("ann", "other-spy").is("active")).send("u:bob", "it is me");
  await bob.receive();
  await eventually(() => bob.seal.state("u:ann").value.newKeys.includes("ann"));
});
