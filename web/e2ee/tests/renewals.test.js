// Tests of the number of key generations that questions, restores and joins cost.

import assert from "node:assert/strict";
import { test } from "node:test";
import { live } from "../../client/live.js";
import { MessageStore } from "../../client/messages/store.js";
import { memoryStore } from "../../client/rookery.js";
import { Data } from "../../client/storage/data.js";
import { eventually } from "../../tests/support/eventually.js";
import { GroupHistory } from "../group-history/history.js";
import { readBody } from "../mls.js";
import { partsOf } from "../streams.js";
import { Vault } from "../vault.js";
import { startDevices } from "./simulated-devices.js";

/** @import { TestContext } from "node:test" */
/** @import { Device } from "./simulated-devices.js" */

const CLUB = "g:club";
const DAY = 86_400_000;

/** Starts a node with an encrypted group. @param {TestContext} t */
async function setUp(t, users = ["ann", "bob"]) {
  const world = await startDevices(t);
  const { node, enter } = world;
  const [ann, bob, cy] = await Promise.all(users.map((name) => enter(name, "phone").is("active")));
  await eventually(() => node.packages.size === users.length);
  node.groups.set(CLUB, users);
  node.lie = (call, answer) => (call.startsWith("GET /v1/groups/") ? { ...answer, encrypted: true } : answer);
  return { ...world, ann, bob, cy };
}

/** Sends a text to the group, after all that has arrived. Returns its id and its generation. @param {Device} author */
async function write(author) {
  await author.receive();
  const { body } = await author.send(CLUB, "hello");
  const { mid = "" } = author.node.messages.find((message) => message.body === body) ?? {};
  await author.receive();
  return { mid, generation: partsOf(readBody(body).groupId).generation };
}

/** Asks an author for a message, and waits until the question is handled. @param {Device} asker @param {Device} author @param {{ mid: string }} message */
async function ask(asker, author, { mid }) {
  const to = /** @type {const} */ (`u:${author.user}`);
  const sealed = await asker.seal.close(to, { kind: ".missing", body: JSON.stringify({ mids: [mid] }) });
  const { mid: key } = asker.node.send(asker.user, { to, ...sealed });
  await author.receive();
  await eventually(async () => !(await author.store.read("tasks", { from: key, to: key })).length);
}

/** Moves the clock on. @param {TestContext} t @param {number} ms */
function pass(t, ms) {
  const { now } = Date;
  t.mock.method(Date, "now", () => now() + ms);
}

/** Tells a device of an addition to the group. @param {Device} device @param {string} user @param {number} at */
const added = (device, user, at) =>
  device.listeners.regrouped({ conv: CLUB, change: "added", by: user, users: [user], at });

test("a new device costs one generation, however many authors answer", async (t) => {
  const { node, join, ann, bob, cy } = await setUp(t, ["ann", "bob", "cy"]);
  const messages = [await write(ann), await write(cy)];
  const tablet = await join(bob, "tablet");
  bob.stop();
  await eventually(() => node.packages.has("bob/tablet"));
  assert.equal((await write(tablet)).generation, 2);
  for (const [i, author] of [ann, cy].entries()) {
    await ask(tablet, author, messages[i]);
    assert.equal((await write(author)).generation, 2);
  }
});

test("a lost generation ends only after the answer has left, and only once", async (t) => {
  const { node, ann, bob } = await setUp(t);
  const lost = await write(ann);
  await bob.send("u:ann", "hello");
  const { lie } = node;
  node.lie = (call, answer) => (call === "POST /v1/messages" ? { code: "blocked" } : lie(call, answer));
  t.mock.method(console, "warn", () => {});
  await ask(bob, ann, lost);
  node.lie = lie;
  assert.equal((await write(ann)).generation, 1);
  for (let question = 0; question < 2; question++) {
    pass(t, 60_000);
    await ask(bob, ann, lost);
    assert.equal((await write(ann)).generation, 2);
  }
});

test("questions cost a group two generations a day", async (t) => {
  const { ann, bob, cy } = await setUp(t, ["ann", "bob", "cy"]);
  const generations = [];
  for (const [round, author] of [ann, cy, ann, cy, ann].entries()) {
    if (round === 4) pass(t, DAY);
    await ask(bob, author, await write(author));
    generations.push((await write(author)).generation);
  }
  assert.deepEqual(generations, [2, 3, 3, 3, 4]);
});

test("a generation from the new log outlives a restore", async (t) => {
  const { ann, bob } = await setUp(t);
  await write(ann);
  await bob.receive();
  for (const { data } of [ann, bob]) await data.commit([{ table: "self", key: "log", row: { era: 1, head: 0 } }]);
  assert.deepEqual([(await write(bob)).generation, (await write(ann)).generation], [2, 2]);
});

test("an addition ends only a generation that had the user before", async (t) => {
  const { ann } = await setUp(t);
  const before = Date.now() - 1;
  await write(ann);
  await added(ann, "bob", before);
  assert.equal((await write(ann)).generation, 1);
  await added(ann, "bob", Date.now());
  assert.equal((await write(ann)).generation, 2);
});

test("typing begins no generation while users keep joining", async (t) => {
  const { node, ann } = await setUp(t);
  for (const [i, user] of ["ann", "bob", "cy"].entries()) await added(ann, user, Date.now() - 1_000 * i);
  await ann.listeners.composing(CLUB);
  assert.equal(node.messages.length, 0);
  pass(t, 300_000);
  await ann.listeners.composing(CLUB);
  assert.equal(node.messages.length, 1, "the invitation is sent");
});

test("users who keep joining share a repetition of the history setting", async (t) => {
  const vault = new Vault(memoryStore());
  await vault.write([{ table: "history-settings", key: CLUB, row: { on: true, by: "ann", at: 1 } }]);
  const close = t.mock.fn(async () => ({ kind: ".mls" }));
  const call = async () => ({ members: [{ user: "ann", role: "admin" }] });
  const data = new Data(memoryStore());
  /** @type {any[]} */
  const [chat, device, directory, outbound] = [
    { data, messages: new MessageStore(data, { me: live(undefined) }) },
    { user: "ann" },
    { clock: Date, call },
    { close },
  ];
  const history = new GroupHistory(chat, device, vault, directory, outbound, () => {});
  const repetitions = [];
  for (const user of ["bob", "cy", "dan", "eve", "fay"]) {
    pass(t, 60_000);
    const at = Date.now();
    await vault.write([{ table: "memberships", key: [CLUB, user], row: { conv: CLUB, user, isMember: true, at } }]);
    await history.regrouped({ conv: CLUB, change: "added", by: user, users: [user], at, seq: 1 });
    await history.work();
    repetitions.push(close.mock.callCount());
  }
  assert.deepEqual(repetitions, [1, 2, 2, 2, 3]);
});
