// Tests of large groups: requests in batches, keys that are begun early, and the limits, which are lowered here.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Refusal } from "../../client/network/http.js";
import { memoryStore } from "../../client/rookery.js";
import { eventually } from "../../tests/support/eventually.js";
import { createKeys, nextEntry, sign } from "../device-chain.js";
import { Directory } from "../device-directory.js";
import { Vault } from "../vault.js";
import { Device, enrol, startDevices } from "./simulated-devices.js";

/** @import { TestContext } from "node:test" */

const CLUB = "g:club";
/** Members beside ann and bob. Each has two devices. */
const OTHERS = ["cem", "dan", "eve", "fay"];
/** Limits with which the ten devices of the club are a large group, and two more are too many. */
const LOW = { sizeLimits: { usual: 8, large: 11 } };

/** Starts a node with a group whose admin is ann. @param {TestContext} t @param {object} [options] */
async function setUp(t, options) {
  const { node, enter } = await startDevices(t);
  const [ann, bob] = await Promise.all(
    ["ann", "bob"].map((name) => enter(name, "phone", undefined, options).is("active")),
  );
  await eventually(() => node.packages.size === 2);
  for (const user of [...OTHERS, "new"]) {
    const { chain, devices } = await enrol(user, 2);
    node.chains.set(user, chain);
    for (const { device, packages } of devices)
      node.packages.set(`${user}/${device}`, { single: [packages[0]], last: packages[1] });
  }
  node.groups.set(CLUB, ["ann", "bob", ...OTHERS]);
  /** Returns the calls about the keys of other users since its last use. */
  const calls = () => node.calls.splice(0).filter((call) => /\/v1\/(chains|keys|users\/(?!ann|bob))/.test(call));
  return { node, ann, bob, calls };
}

/** Moves the clock on. @param {TestContext} t @param {number} ms */
function pass(t, ms) {
  const { now } = Date;
  t.mock.method(Date, "now", () => now() + ms);
}

test("new keys need one request for the chains and one for the packages, and check each signature once", async (t) => {
  const { node, ann, bob, calls } = await setUp(t);
  await ann.send(CLUB, "one");
  assert.deepEqual(calls(), ["POST /v1/chains", "POST /v1/keys"]);

  node.groups.get(CLUB)?.pop();
  pass(t, 60_000);
  const verify = t.mock.method(crypto.subtle, "verify");
  await ann.send(CLUB, "two");
  assert.deepEqual(calls(), ["POST /v1/chains", "POST /v1/keys"]);
  assert.equal(verify.mock.callCount(), 2 * 7, "each of the seven packages has two signatures");
  assert.deepEqual(await bob.receive(), ["one", "two"]);
});

test("after a restart and an idle hour, a message needs one request, and checks no stored chain", async (t) => {
  const { node, ann, calls } = await setUp(t);
  await ann.send(CLUB, "one");
  ann.stop();
  pass(t, 3_700_000);
  const again = await new Device(node, "ann", "phone", ann.store).is("active");
  t.after(() => again.stop());
  calls();
  const verify = t.mock.method(crypto.subtle, "verify");
  await again.send(CLUB, "two");
  assert.deepEqual([calls(), verify.mock.callCount()], [["POST /v1/chains"], 0]);
});

test("a batch brings new keys, and a forged entry after known ones costs only its user", async (t) => {
  const { node, ann } = await setUp(t);
  await ann.send(CLUB, "one");
  const [first, second] = node.chains.get("cem") ?? [];
  const forged = await nextEntry("cem", [first, second], { remove: "device-1" });
  node.chains.set("cem", [first, second, await sign(forged, "device-0", await createKeys())]);
  node.chains.set("dan", (await enrol("dan", 1)).chain);
  pass(t, 3_700_000);
  await ann.send(CLUB, "two");
  const state = () => ann.seal.state(CLUB).value;
  await eventually(() => state().leftOut.includes("cem"));
  assert.deepEqual(state().newKeys, ["dan"]);
});

for (const [name, batchSize] of Object.entries({ "answers a part of each batch": 1, "refuses batches": 0 })) {
  test(`a node that ${name} gives out one package of each device`, async (t) => {
    const { node, ann, bob } = await setUp(t);
    node.batchSize = batchSize;
    const left = () => node.packages.get("bob/phone")?.single.length ?? 0;
    const before = left();
    await ann.send(CLUB, "one");
    assert.equal(left(), before - 1);
    assert.ok(OTHERS.every((user) => !node.packages.get(`${user}/device-1`)?.single.length));
    assert.deepEqual(await bob.receive(), ["one"]);
  });
}

test("typing begins the generation that the message uses, but encrypts no group for good", async (t) => {
  const { node, ann, bob, calls } = await setUp(t);
  await ann.listeners.composing(CLUB);
  assert.deepEqual([calls(), node.messages], [["POST /v1/chains", "POST /v1/keys"], []]);
  await ann.send(CLUB, "one");
  assert.deepEqual(calls(), []);

  node.lie = (call, answer) => (call.startsWith("GET /v1/groups/") ? { ...answer, encrypted: true } : answer);
  node.groups.get(CLUB)?.pop();
  await ann.listeners.composing(CLUB);
  assert.equal(node.messages.length, 3, "the invitation is sent");
  node.groups.get(CLUB)?.pop();
  calls();
  await Promise.all([ann.listeners.composing(CLUB), ann.send(CLUB, "two")]);
  assert.equal(calls().filter((call) => call === "POST /v1/keys").length, 1);
  assert.deepEqual(await bob.receive(), ["one", "two"]);
});

test("typing does not forbid clear text", async (t) => {
  const { node, ann } = await setUp(t);
  await ann.listeners.composing(CLUB);
  node.groups.get(CLUB)?.push("bot");
  assert.equal((await ann.send(CLUB, "hello")).kind, "text");
});

test("a message that is written during the choice waits for it", async (t) => {
  const { ann } = await setUp(t, LOW);
  const [, message] = await Promise.all([ann.seal.encryptGroup(CLUB), ann.send(CLUB, "hello")]);
  assert.equal(message.kind, "mls");
});

test("a failed choice leaves a group clear text", async (t) => {
  const { node, ann } = await setUp(t, LOW);
  node.lie = (call, answer) => (call === "POST /v1/keys" ? { code: "forbidden" } : answer);
  await assert.rejects(ann.seal.encryptGroup(CLUB), { code: "forbidden" });
  assert.equal((await ann.send(CLUB, "hello")).kind, "text");
});

test("a rate limit lets no old chain pass, in a batch or alone", async (t) => {
  const { node, ann } = await setUp(t);
  const directory = new Directory(new Vault(memoryStore()), async (call, given) => {
    if (refusals-- > 0) throw new Refusal({ code: "rate_limited", retry: true, retry_after_ms: 0 });
    return ann.call(call, given);
  });
  let refusals = 0;
  for (const users of [OTHERS, ["new"]]) {
    await directory.devicesOfAll(users, () => 0, false);
    const { chain } = await enrol(users[0], 1);
    node.chains.set(users[0], chain);
    refusals = 2;
    await directory.devicesOfAll(users, () => 0, false);
    assert.deepEqual((await directory.known(users[0]))?.chain, chain);
  }
});

test("a task does not wait without limit for the lock of a suspended tab", async (t) => {
  const vault = new Vault(memoryStore(), "test");
  const original = Object.getOwnPropertyDescriptor(globalThis, "navigator") ?? { value: undefined };
  t.after(() => {
    vault.close();
    Object.defineProperty(globalThis, "navigator", original);
  });
  const request = async (/** @type {string} */ _, /** @type {LockOptions} */ { signal }) => signal?.throwIfAborted();
  Object.defineProperty(globalThis, "navigator", { value: { locks: { request } }, configurable: true });
  assert.equal(await vault.aloneUntil("keys", AbortSignal.abort(), async () => "done"), "done");
});

test("a large group stays clear text until an admin encrypts it", async (t) => {
  const { node, ann, bob } = await setUp(t, LOW);
  await eventually(() => bob.seal.state(CLUB).value.needsChoice);
  await bob.listeners.composing(CLUB);
  assert.equal((await bob.send(CLUB, "clear")).kind, "text");
  assert.equal((await ann.send(CLUB, "clear, too")).kind, "text");
  await assert.rejects(bob.seal.encryptGroup(CLUB), /only an admin/);

  await ann.seal.encryptGroup(CLUB);
  await bob.receive();
  assert.equal((await bob.send(CLUB, "secret")).kind, "mls");
  assert.equal((await ann.receive()).at(-1), "secret");

  node.groups.get(CLUB)?.push("new");
  await assert.rejects(ann.send(CLUB, "too many"), { reasonCode: "seal_too_many_devices", isDowngrade: true });
});

test("no option of a member's program encrypts a large group", async (t) => {
  const { node, bob } = await setUp(t, { ...LOW, neverClearText: true, startsEncrypted: () => true });
  await assert.rejects(bob.send(CLUB, "secret"), /only if an admin chooses/);
  assert.deepEqual(node.messages, []);
});

test("an encrypted group stays encrypted when it becomes large, and its size is known before", async (t) => {
  const { node, ann, bob } = await setUp(t, LOW);
  const all = ["ann", "bob", ...OTHERS, "new"];
  const sizes = [5, 6, 7].map((count) => ann.seal.groupSize(all.slice(0, count)));
  assert.deepEqual(await Promise.all(sizes), ["usual", "large", "too-large"]);
  node.groups.set(CLUB, all.slice(0, 5));
  await bob.send(CLUB, "one");
  node.groups.set(CLUB, all.slice(0, 6));
  assert.equal((await bob.send(CLUB, "two")).kind, "mls");
  assert.deepEqual(await ann.receive(), ["one", "two"]);
});
