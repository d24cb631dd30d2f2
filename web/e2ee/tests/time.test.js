// Tests of time: devices whose clocks are wrong, and people who are away for a year.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../tests/support/eventually.js";
import { createKeys } from "../device-chain.js";
import { createPackage, readPackage, refOf } from "../mls.js";
import { Vault } from "../vault.js";
import { enrol, startDevices } from "./simulated-devices.js";

/** @import { Device } from "./simulated-devices.js" */
/** @import { TestContext } from "node:test" */

const DAY = 86_400_000;

/** Starts a node. `clocks` has the days that have passed, and those by which the devices are wrong. @param {TestContext} t */
async function setUp(t) {
  const { node, enter: addDevice } = await startDevices(t);
  const clocks = { passed: 0, wrong: 0 };
  const real = Date.now;
  node.now = () => real() + clocks.passed * DAY;
  t.mock.method(Date, "now", () => node.now() + clocks.wrong * DAY);
  /** @param {string} user @param {string} [name] @param {Device} [before] The same device at its last start. */
  const enter = (user, name = "phone", before = undefined) => addDevice(user, name, before?.store);
  /** Starts a device again, and waits until it has replaced its packages. @param {Device} device */
  const restart = async (device) => {
    device.stop();
    const id = `${device.user}/phone`;
    const old = node.packages.get(id)?.last;
    const next = enter(device.user, "phone", device);
    await eventually(() => node.packages.get(id)?.last !== old);
    return next;
  };
  return { node, clocks, enter, restart };
}

/** Whether a device has the private keys of a package. @param {Device} device @param {string} [text] */
const hasKeys = async (device, text = "") => !!(await new Vault(device.store).get("packages", await refOf(text)));

for (const [reader, sender] of [
  [3, 0],
  [0, -3],
  [-100, 0],
  [0, 100],
]) {
  test(`a first message arrives if the reader's clock is ${reader} days off, and the sender's ${sender}`, async (t) => {
    const { node, clocks, enter } = await setUp(t);
    clocks.wrong = reader;
    const bob = await enter("bob").is("active");
    const { single: [first] = [] } = node.packages.get("bob/phone") ?? {};
    // Older clients accept this lifetime: 90 days, from an hour ago.
    const { notBefore, notAfter } = (await readPackage(first, node.now())).value.leafNode.lifetime;
    assert.equal(notAfter - notBefore, 90n * 86_400n);
    assert.equal(Math.round((node.now() / 1_000 - Number(notBefore)) / 3_600), 1);
    clocks.wrong = sender;
    const ann = await enter("ann").is("active");
    await ann.send("u:bob", "are you there");
    clocks.wrong = reader;
    assert.deepEqual(await bob.receive(), ["are you there"]);
    assert.ok(!(await hasKeys(bob, first)), "the single-use package has opened the conversation");
  });
}

test("a device whose clock is weeks ahead approves another one", async (t) => {
  const { clocks, enter } = await setUp(t);
  const phone = await enter("ann").is("active");
  clocks.wrong = 20;
  await enter("ann", "laptop").is("waiting");
  await eventually(async () => {
    await phone.receive();
    return phone.seal.requests.value.length;
  });
});

test("packages that an older client has made by a clock ahead are used, but no expired or endless ones", async (t) => {
  const { node, clocks, enter } = await setUp(t);
  clocks.wrong = 5;
  const {
    chain,
    devices: [
      {
        device,
        packages: [single, last],
      },
    ],
  } = await enrol("bob", 1);
  node.chains.set("bob", chain);
  node.packages.set(`bob/${device}`, { single: [single], last });
  clocks.wrong = 0;
  assert.equal((await (await enter("ann").is("active")).send("u:bob", "hello")).kind, "mls");
  const keys = await createKeys();
  for (const [days, isLong] of /** @type {const} */ ([
    [-91, false],
    [-401, true],
    [100, true],
  ])) {
    const { value } = await createPackage("bob/phone", keys, node.now() + days * DAY, isLong);
    await assert.rejects(readPackage(value, node.now()), /invalid/);
  }
});

test("a person who is away for a year gets messages, also in a new group, and answers", async (t) => {
  const { node, clocks, enter, restart } = await setUp(t);
  let [ann, bob] = await Promise.all(["ann", "bob"].map((name) => enter(name).is("active")));
  await ann.send("u:bob", "have a good trip");
  assert.deepEqual(await bob.receive(), ["have a good trip"]);
  bob.stop();
  const { long, last } = node.packages.get("bob/phone") ?? {};
  clocks.passed = 365;
  node.messages.length = 0;
  ann = await restart(ann);
  await ann.send("u:bob", "welcome back");
  node.groups.set("g:party", ["ann", "bob"]);
  await ann.send("g:party", "a party for Bob");

  bob = await restart(bob);
  assert.deepEqual(await bob.receive(), ["welcome back", "a party for Bob"]);
  await bob.send("u:ann", "thanks");
  await bob.send("g:party", "I will come");
  assert.deepEqual(await ann.receive(), ["thanks", "I will come"]);
  await eventually(async () => !(await hasKeys(bob, last)));
  assert.ok(await hasKeys(bob, long), "invitations with this package can still arrive");
  clocks.passed += 31;
  bob = await restart(bob);
  await eventually(async () => !(await hasKeys(bob, long)));
});

test("a message whose invitation has expired in the mailbox comes again, and later ones are readable at once", async (t) => {
  const { node, clocks, enter, restart } = await setUp(t);
  let [ann, bob] = await Promise.all(["ann", "bob"].map((name) => enter(name).is("active")));
  bob.stop();
  clocks.passed = 333;
  ann = await restart(ann);
  await ann.send("u:bob", "too early");
  clocks.passed = 338;
  await ann.send("u:bob", "in time");
  clocks.passed = 365;
  const kept = node.messages.length - 1;
  for (const message of node.messages.slice(0, kept)) Object.assign(message, { from: "nobody", to: "u:nobody" });

  bob = await restart(bob);
  const [message] = bob.messages;
  assert.deepEqual(await bob.receive(), ["?"]);
  const content = await eventually(async () => {
    for (const device of [ann, bob]) await device.receive();
    return bob.seal.open(/** @type {any} */ (message)).catch(() => undefined);
  });
  assert.equal(content.body, "in time");
  await ann.send("u:bob", "there you are");
  assert.deepEqual(await bob.receive(), ["there you are"]);
});

test("a device publishes its long-lived package when the cluster can store one", async (t) => {
  const { node, enter, restart } = await setUp(t);
  node.takesLong = false;
  const bob = await enter("bob").is("active");
  assert.equal(node.packages.get("bob/phone")?.long, undefined);
  node.takesLong = true;
  await restart(bob);
  assert.ok(node.packages.get("bob/phone")?.long);
});

test("a group is renewed after a week although the time of the cluster stands still", async (t) => {
  const { node, clocks, enter } = await setUp(t);
  const bob = await enter("bob").is("active");
  let ann = await enter("ann").is("active");
  await ann.send("u:bob", "first");
  for (const [days, invitations] of [
    [6, 1],
    [8, 2],
  ]) {
    clocks.wrong = days;
    ann.stop();
    ann = enter("ann", "phone", ann);
    await eventually(async () => (await new Vault(ann.store).get("self", "clock")) < (1 - days) * DAY);
    await ann.send("u:bob", "next");
    assert.equal(node.messages.filter(({ kind }) => kind === ".mls").length, invitations);
  }
  assert.deepEqual(await bob.receive(), ["first", "next", "next"]);
});
