// Tests of the encryption in a real chat, with real nodes.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { isLive, open, skip, start, until } from "../../client/tests/cluster.js";
import { memoryStore } from "../../client/rookery.js";
import { eventually } from "../../tests/support/eventually.js";
import { openSeal } from "../seal.js";

/** @import { Message, Seal } from "../../client/rookery.js" */

let url = "";
let stop = async () => {};
/** @type {(() => void)[]} */
const ends = [];

before(async () => {
  if (!skip)
    ({
      urls: [url],
      stop,
    } = await start(1));
});
after(async () => {
  for (const end of ends) end();
  await stop();
});

/** Opens an encrypted chat. @param {string} user */
async function enter(user) {
  /** @type {Seal} */
  const seal = {
    close: (conv, content) => encryption.close(conv, content),
    open: (message) => encryption.open(message),
  };
  const chat = open(url, user, { store: memoryStore(), seal });
  const store = memoryStore();
  const encryption = openSeal(chat, store);
  ends.push(() => {
    encryption.stop();
    chat.close();
  });
  await isLive(chat);
  await until(encryption.device, ({ state }) => state !== "starting");
  return { chat, encryption, store };
}

const bodies = (/** @type {readonly Message[]} */ messages) => messages.map(({ body }) => body);

test("a chat is encrypted from the first message on, and a new device joins it", { skip }, async () => {
  const run = Date.now().toString(36);
  const [ann, bob] = [`ann-${run}`, `bob-${run}`];
  const [a, b] = await Promise.all([ann, bob].map(enter));
  assert.deepEqual(
    [a, b].map(({ encryption }) => encryption.device.value.state),
    ["active", "active"],
  );
  const [toBob, toAnn] = [a.chat.talk(`u:${bob}`), b.chat.talk(`u:${ann}`)];
  const sent = await toBob.send("The lake at seven?");
  const [received] = await until(toAnn.messages, ({ length }) => length);
  assert.equal(received.body, "The lake at seven?");
  await toAnn.react(received, "👍");
  await until(toBob.messages, ([first]) => first?.reactions.length);
  await toAnn.send("Yes");
  await until(toBob.messages, ({ length }) => length === 2);
  await until(a.encryption.state(`u:${bob}`), ({ state }) => state === "encrypted");
  const stored = await a.chat.call("GET /v1/messages/{mid}", { mid: sent.mid ?? "" });
  assert.equal(stored.kind, "mls");
  assert.equal((await a.encryption.contact(bob))?.number, (await b.encryption.contact(ann))?.number);

  const laptop = await enter(bob);
  const { device = "" } = laptop.chat.me.value ?? {};
  assert.equal(laptop.encryption.device.value.state, "waiting");
  await until(b.encryption.requests, (requests) => requests.some((request) => request.device === device));
  await b.encryption.approve(device, laptop.encryption.device.value.digits ?? "");
  await until(laptop.encryption.device, ({ state }) => state === "active");
  await toAnn.send("I have a laptop");
  await until(toBob.messages, ({ length }) => length === 3);
  await toBob.send("Congratulations");
  const messages = await until(
    laptop.chat.talk(`u:${ann}`).messages,
    (all) => bodies(all).includes("Congratulations") && bodies(all).includes("Yes"),
  );
  assert.deepEqual(bodies(messages), ["The lake at seven?", "Yes", "I have a laptop", "Congratulations"]);
  assert.deepEqual(messages[0].reactions, [{ emoji: "👍", users: [bob] }]);
  await until(toAnn.messages, (all) => bodies(all).includes("Congratulations"));

  // Erased messages leave no copy, neither with their author nor with their readers.
  const copies = async () =>
    (await Promise.all([a, b, laptop].map(({ store }) => store.read("contents", { from: "", to: "\uffff" })))).map(
      (rows) => JSON.stringify(rows).includes("Congratulations"),
    );
  assert.deepEqual(await copies(), [true, true, true]);
  const last = toBob.messages.value.at(-1);
  assert.equal(last?.body, "Congratulations");
  await toBob.erase(last);
  await eventually(async () => !(await copies()).includes(true));

  const group = await a.chat.createGroup("Lake", [bob]);
  await group.send("All of you");
  for (const { chat } of [b, laptop])
    await until(chat.talk(group.conv).messages, (all) => bodies(all).includes("All of you"));

  await laptop.chat.signOut();
  assert.deepEqual(await laptop.store.read("self", { from: "", to: "\uffff" }), []);
});

/** Opens the chats of new users. */
const enterAll = (...names) => Promise.all(names.map((name) => enter(`${name}-${crypto.randomUUID()}`)));
const hasCompared = async (one, other) => (await one.encryption.contact(other.chat.user)).verified;
const tomorrow = () => Date.now() + 86_400_000;

/** Follows a link, and waits until the inviter has read all that the newcomer has sent. */
async function follow(newcomer, inviter, proof) {
  const result = await newcomer.encryption.checkProof(inviter.chat.user, proof);
  const { mid } = await newcomer.chat.talk(`u:${inviter.chat.user}`).send("Here I am");
  await until(inviter.chat.talk(`u:${newcomer.chat.user}`).messages, (all) => all.some((each) => each.mid === mid));
  return result;
}

test("the proof in an invitation compares the keys of the inviter and of one newcomer", { skip }, async () => {
  const [ann, bob, eve] = await enterAll("ann", "bob", "eve");
  const proof = await ann.encryption.createProof("first", tomorrow());
  assert.equal(await follow(bob, ann, proof), "compared");
  assert.deepEqual([await hasCompared(ann, bob), await hasCompared(bob, ann)], [true, true]);

  const revoked = await ann.encryption.createProof("revoked", tomorrow());
  await ann.encryption.forgetProof("revoked");
  const expired = await ann.encryption.createProof("expired", 0);
  const guessed = (await ann.encryption.createProof("open", tomorrow())).slice(0, 22).padEnd(43, "A");
  for (const [name, other] of Object.entries({ used: proof, revoked, expired, guessed })) {
    await follow(eve, ann, other);
    assert.equal(await hasCompared(ann, eve), false, name);
  }
});

test("a proof marks neither other keys than it names, nor changed ones", { skip }, async () => {
  const [ann, bob] = await enterAll("ann", "bob");
  const old = await ann.encryption.createProof("old", tomorrow());
  assert.equal(await follow(bob, ann, old.slice(0, -1)), "unchecked");

  const laptop = await enter(ann.chat.user);
  assert.equal(await laptop.encryption.createProof("unapproved", tomorrow()), undefined);
  await laptop.encryption.beginAnew();
  await until(laptop.encryption.device, ({ state }) => state === "active");
  assert.equal(await bob.encryption.checkProof(ann.chat.user, old), "different");
  const fresh = await laptop.encryption.createProof("fresh", tomorrow());
  assert.equal(await bob.encryption.checkProof(ann.chat.user, fresh), "unchecked");
  assert.equal(await hasCompared(bob, ann), false);
});
