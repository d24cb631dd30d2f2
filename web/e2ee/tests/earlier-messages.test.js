// Tests of earlier messages: a new device gets those of the user, and asks the senders for the others.

import assert from "node:assert/strict";
import { test } from "node:test";
import { storedMessages } from "../../client/tests/stored-messages.js";
import { eventually } from "../../tests/support/eventually.js";
import { accept, chainRows } from "../device-directory.js";
import { allAudiences, takeAudiences } from "../earlier-messages/audiences.js";
import { readableWithExtras, reportStory } from "../earlier-messages/extras.js";
import { Vault } from "../vault.js";
import { startDevices } from "./simulated-devices.js";

/** @import { Device } from "./simulated-devices.js" */

/** Returns the content of a message, as soon as a device can read it. @param {Device} device @param {any} message @param {() => Promise<void>} receive */
const readable = (device, message, receive) =>
  eventually(async () => {
    await receive();
    return device.seal.open(message).catch(() => undefined);
  });

/**
 * Waits until a device has looked at all questions that it has, and delivers its answers. The marker is a question of
 * another user for all messages, which devices drop. The second marker is dropped after a whole pass over the questions.
 *
 * @param {Device} device @param {Device} other Sends the markers. @param {() => Promise<void>} receive
 */
async function answersOf(device, other, receive) {
  const to = /** @type {const} */ (`u:${device.user}`);
  for (let marker = 0; marker < 2; marker++) {
    const { mid } = device.node.send(other.user, {
      to,
      ...(await other.seal.close(to, { kind: ".missing", body: '{"all":true}' })),
    });
    await receive();
    await eventually(async () => !(await device.store.read("tasks", { from: mid, to: mid })).length);
  }
  await receive();
}

/** Lets a device follow a new log. @param {Device} device */
const restored = (device) =>
  device.data.commit([{ table: "self", key: "log", row: { era: device.data.era + 1, head: 0 } }]);

test("a new device gets the stored messages of another one, also those that no node has", async (t) => {
  const { enter, join, receive } = await startDevices(t);
  const phone = await enter("ann", "phone").is("active");
  const old = {
    mid: "01HV000000AAAAAAAAAAAAAAAA",
    conv: "u:bob",
    from: "bob",
    at: 1_700_000_000_000,
    seq: 4,
    n: 9,
    kind: "text",
    body: "last year",
  };
  const reaction = {
    ...old,
    mid: "01HV000001AAAAAAAAAAAAAAAA",
    from: "ann",
    seq: 5,
    n: 10,
    kind: ".reaction",
    body: "👍",
    reply_to: old.mid,
  };
  const gone = { ...old, mid: "01HV000002AAAAAAAAAAAAAAAA", seq: 6, n: 11, ttl_s: 5, body: "disappeared" };
  const timer = { ...old, mid: "01HV000003AAAAAAAAAAAAAAAA", seq: 7, n: 12, kind: ".timer", body: '{"ttl_s":60}' };
  await phone.data.commit([
    { table: "messages", key: ["u:bob", "01HV0000030000000000000012"], row: timer },
    { table: "messages", key: ["u:bob", "01HV0000000000000000000009"], row: old },
    { table: "notes", key: ["u:bob", old.mid, reaction.mid], row: reaction },
    { table: "messages", key: ["u:bob", "01HV0000020000000000000011"], row: gone },
  ]);
  await restored(phone);
  const laptop = await join(phone, "laptop");
  await eventually(async () => {
    await receive();
    return laptop.seal.earlier.value.state === "done";
  });
  const stored = await laptop.data.store?.read("messages", { from: "", to: "\uffff" });
  // Their numbers are from before a restore, and must not meet those of the present log.
  assert.deepEqual(
    stored,
    [old, timer].map((row) => ({ ...row, era: -1 })),
  );
  assert.equal(laptop.stored.summary("u:bob").timer?.ttl_s, 60);
  assert.deepEqual(await laptop.data.store?.read("notes", { from: "", to: "\uffff" }), [{ ...reaction, era: -1 }]);
  assert.equal(laptop.stored.summary("u:bob").last?.body, "last year");
});

test("a story is passed on only until it ends or is erased, and never as a body", async () => {
  const story = (mid, at) => ({ mid, at, conv: "u:bob", from: "bob", body: "secret", ttl_s: 60 });
  const stories = [story("running", 50_000), story("erased", 50_000), story("over", 0)];
  const shown = [];
  const { data, messages } = storedMessages();
  await data.store.write(stories.map((row, index) => ({ table: "stories", key: `${index}`, row })));
  const chat = {
    data,
    messages,
    call: async (_, { mid }) => ({ erased: mid === "erased" }),
    share: (notice) => shown.push(notice.story.mid),
  };
  for await (const page of readableWithExtras(chat, 60_000)) {
    for (const { body, extra } of page) {
      assert.equal(body, "");
      await reportStory(chat, extra.story);
    }
  }
  assert.deepEqual(shown, ["running"]);
});

test("a message that no device of the user can read comes again from its sender", async (t) => {
  const { node, enter, receive } = await startDevices(t);
  const [ann, bob] = await Promise.all(["ann", "bob"].map((name) => enter(name, "phone").is("active")));
  await ann.send("u:bob", "the first one");
  await bob.receive();
  // Bob signs out, and later in again.
  node.devices.delete("bob/phone");
  bob.stop();
  await ann.send("u:bob", "while you were away");
  const tablet = await enter("bob", "tablet").is("active");
  const message = tablet.messages.at(-1);
  await assert.rejects(tablet.seal.open(/** @type {any} */ (message)), /no key/);
  // Somebody with Bob's password could have done this. Ann agrees with the new keys first.
  await eventually(async () => {
    await receive();
    // The invitation, and the question.
    return (
      node.messages.filter(({ from, to, kind }) => from === "bob" && to === "u:ann" && kind === ".mls").length === 2
    );
  });
  await answersOf(ann, tablet, receive);
  await assert.rejects(tablet.seal.open(/** @type {any} */ (message)), /no key/);
  await ann.seal.verify("bob", false);
  assert.deepEqual(await readable(tablet, message, receive), { kind: "text", body: "while you were away" });
});

test("a question that waits for the acceptance of a request uses up no attempt", async (t) => {
  const { node, enter, receive } = await startDevices(t);
  const [ann, bob] = await Promise.all(["ann", "bob"].map((name) => enter(name, "phone").is("active")));
  bob.isHidden = true;
  await ann.send("u:bob", "hello");
  // The message comes without its invitation.
  await assert.rejects(bob.seal.open(/** @type {any} */ (bob.messages.at(-1))), /no key/);
  node.messages.pop();
  await answersOf(bob, ann, receive);
  assert.deepEqual(
    (await new Vault(bob.store).all("wanted")).map(({ tries }) => tries),
    [0],
  );
  assert.ok(node.messages.every(({ from }) => from === "ann"));
});

test("a sender can agree with new keys, and keep the earlier messages back", async (t) => {
  const { node, enter, receive } = await startDevices(t);
  const [ann, bob] = await Promise.all(["ann", "bob"].map((name) => enter(name, "phone").is("active")));
  await ann.send("u:bob", "for the old phone");
  await receive();
  node.devices.delete("bob/phone");
  bob.stop();
  const tablet = await enter("bob", "tablet").is("active");
  const message = tablet.messages.at(-1);
  await eventually(async () => {
    await receive();
    return node.messages.filter(({ from, kind }) => from === "bob" && kind === ".mls").length === 2;
  });
  await receive();
  await ann.seal.verify("bob", false, { resend: false });
  await answersOf(ann, tablet, receive);
  assert.deepEqual(await ann.store.read("given", { from: "", to: ["\uffff"] }), []);
  await assert.rejects(tablet.seal.open(/** @type {any} */ (message)), /no key/);
  await ann.send("u:bob", "for the tablet");
  assert.deepEqual(await tablet.receive(), ["for the tablet"]);
});

/**
 * Ann's phone writes to Bob, who then starts over. Her laptop opens the message afterwards, and so never sees his first keys.
 *
 * @param {import("node:test").TestContext} t
 */
async function missFirstKeys(t) {
  const { node, enter, join, receive } = await startDevices(t);
  const phone = await enter("ann", "phone").is("active");
  const laptop = await join(phone, "laptop");
  const old = await enter("bob", "phone").is("active");
  await phone.send("u:bob", "for the old keys");
  const message = /** @type {any} */ (old.messages.at(-1));
  for (const device of [phone, old]) device.stop();
  const bob = await enter("bob", "tablet").is("waiting");
  await bob.seal.beginAnew();
  await laptop.receive();
  await laptop.seal.contact("bob");
  /** Asks a device for the message, and waits until it has looked at the question. @param {Device} device */
  const ask = async (device) => {
    const body = JSON.stringify({ mids: [message.mid] });
    node.send("bob", { to: "u:ann", ...(await bob.seal.close("u:ann", { kind: ".missing", body })) });
    await answersOf(device, bob, receive);
  };
  return { laptop, bob, message, ask, join, receive };
}

/** Asserts that a device has resent nothing to Bob, and shows his keys as new. @param {Device} device */
async function awaitsAgreement(device) {
  assert.deepEqual(await new Vault(device.store).all("given", "bob"), []);
  const state = device.seal.state("u:bob");
  const end = state.subscribe(() => {});
  await eventually(() => state.value.newKeys.includes("bob")).finally(end);
}

test("a device that has missed the first keys of a contact resends only after the user agrees", async (t) => {
  const { laptop, bob, message, ask, receive } = await missFirstKeys(t);
  await ask(laptop);
  await awaitsAgreement(laptop);
  await laptop.seal.verify("bob", false);
  assert.deepEqual(await readable(bob, message, receive), { kind: "text", body: "for the old keys" });
});

test("a copy without a record of readers goes to a restarted chain only after the user agrees", async (t) => {
  const { laptop, message, ask } = await missFirstKeys(t);
  const vault = new Vault(laptop.store);
  const { key } = await vault.get("mids", message.mid);
  await vault.write([{ table: "contents", key, row: { ...(await vault.get("contents", key)), audience: undefined } }]);
  await ask(laptop);
  await awaitsAgreement(laptop);
});

test("the record of a contact from another device is no agreement to resend stored messages", async (t) => {
  const { laptop, message, ask, join, receive } = await missFirstKeys(t);
  const row = { ...message, ...(await laptop.seal.open({ ...message, conv: "u:bob" })), conv: "u:bob", seq: 1, n: 1 };
  await laptop.stored.ingest([{ type: "copy", row }]);
  const desktop = await join(laptop, "desktop");
  await eventually(async () => {
    await receive();
    return desktop.seal.earlier.value.state === "done";
  });
  laptop.stop();
  await ask(desktop);
  await awaitsAgreement(desktop);
});

/** Makes the records of a device name Bob as a reader without keys. @param {Device} device */
async function recordWithoutKeys(device) {
  const vault = new Vault(device.store);
  const records = await allAudiences(vault);
  await takeAudiences(
    vault,
    records.map((record) => ({ ...record, readers: { bob: "" } })),
  );
}

test("a message for a reader without keys goes to a restarted chain only after the user agrees", async (t) => {
  const { laptop, bob, message, ask, receive } = await missFirstKeys(t);
  await recordWithoutKeys(laptop);
  await ask(laptop);
  await awaitsAgreement(laptop);
  await laptop.seal.verify("bob", null);
  assert.deepEqual(await readable(bob, message, receive), { kind: "text", body: "for the old keys" });
});

/** Changes the stored trust in Bob. @param {Device} device @param {object} fields */
async function changeContact(device, fields) {
  const vault = new Vault(device.store);
  await vault.write(chainRows([{ ...(await vault.get("chains", "bob")), ...fields }]));
}

test("a contact that version 0.6.0 has imported is no agreement", async (t) => {
  const { laptop, ask } = await missFirstKeys(t);
  await changeContact(laptop, { compared: false, isNew: false, isHeld: false });
  await ask(laptop);
  await awaitsAgreement(laptop);
});

test("clearing a verification is no agreement", async (t) => {
  const { laptop, ask } = await missFirstKeys(t);
  await changeContact(laptop, { compared: true });
  await laptop.seal.verify("bob", false);
  await ask(laptop);
  await awaitsAgreement(laptop);
});

test("an agreement keeps the verification of the same chain, and a later chain has neither", async (t) => {
  const { laptop, bob, ask } = await missFirstKeys(t);
  await changeContact(laptop, { compared: true });
  await ask(laptop);
  await awaitsAgreement(laptop);
  await laptop.seal.verify("bob", null, { resend: false });
  assert.equal((await laptop.seal.contact("bob"))?.verified, true);
  const known = await new Vault(laptop.store).get("chains", "bob");
  await bob.seal.beginAnew();
  const next = accept(known, "bob", bob.node.chains.get("bob") ?? [], 0);
  assert.deepEqual([known.isAgreed, next?.isAgreed, next?.compared], [true, undefined, undefined]);
});

test("after a restore, a lost invitation is replaced, and a device that the backup lacks stays approved", async (t) => {
  const { node, enter, join } = await startDevices(t);
  const [phone, bob] = await Promise.all(["ann", "bob"].map((name) => enter(name, "phone").is("active")));
  const backup = new Map(node.chains);
  (await join(phone, "laptop")).stop();
  const chain = node.chains.get("ann");
  await phone.send("u:bob", "lost");
  node.messages = [];
  node.devices.delete("ann/laptop");
  // A device leaves the chain if two looks in a row miss it.
  for (const text of ["first restore", "second restore"]) {
    node.chains = new Map(backup);
    await restored(phone);
    await phone.send("u:bob", text);
    assert.deepEqual(await bob.receive(), [text]);
    assert.deepEqual(node.chains.get("ann"), chain);
  }
});

test("after a restore, a chain that began after the backup replaces the old one again", async (t) => {
  const { node, enter } = await startDevices(t);
  (await enter("ann", "lost").is("active")).stop();
  const backup = new Map(node.chains);
  const phone = await enter("ann", "phone").is("waiting");
  await phone.seal.beginAnew();
  const chain = node.chains.get("ann");
  node.chains = backup;
  await restored(phone);
  await phone.send("u:ann", "still mine");
  assert.deepEqual([phone.seal.device.value.state, node.chains.get("ann")], ["active", chain]);
});

test("a member whose device was missing gets a message of the group, a later member does not", async (t) => {
  const { node, enter, receive } = await startDevices(t);
  const [ann, bob] = await Promise.all(["ann", "bob"].map((name) => enter(name, "phone").is("active")));
  node.groups.set("g:club", ["ann", "bob"]);
  await ann.send("g:club", "hello Bob");
  node.groups.set("g:club", ["ann", "bob", "dan"]);
  ann.link.set({ state: "connecting" });
  ann.link.set({ state: "live" });
  await ann.send("g:club", "hello club");
  assert.deepEqual(await bob.receive(), ["hello Bob", "hello club"]);
  const dan = await enter("dan", "phone").is("active");
  node.groups.set("g:club", ["ann", "bob", "dan", "eve"]);
  const eve = await enter("eve", "phone").is("active");
  const message = node.messages
    .filter(({ to }) => to === "g:club")
    .map(({ to, ...rest }) => ({ ...rest, conv: to }))
    .at(-1);
  await assert.rejects(eve.seal.open(/** @type {any} */ (message)), /no key/);
  assert.deepEqual(await readable(dan, message, receive), { kind: "text", body: "hello club" });
  // Eve has asked, too.
  await eventually(async () => {
    await receive();
    return node.messages.some(({ from, kind }) => from === "eve" && kind === ".mls");
  });
  await answersOf(ann, bob, receive);
  await assert.rejects(eve.seal.open(/** @type {any} */ (message)), /no key/);
});
