// Situations with a lying node or a removed device. Each runs against both libraries, and follows a row of the table
// "Values from a node" in `docs/security.md`.

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { skip, start } from "../../client/tests/cluster.js";
import { enrol } from "../../e2ee/tests/simulated-devices.js";
import { becomes, eventually } from "../support/eventually.js";
import { RustDevice, WebDevice, noRustDevice } from "./devices.js";
import { Relay } from "./relay.js";

/** Times of the rules in milliseconds, each with some room: the end of a removed key, and the age of a chain for new keys. */
const REMOVAL_ENDS = 6_000;
const CHAIN_AGES = 11_000;
const NO_WARNINGS = { unannounced: [], withOtherKeys: [] };

let [cluster, folder, count] = [undefined, "", 0];
before(async () => {
  if (skip) return;
  [cluster, folder] = await Promise.all([start(1), mkdtemp(join(tmpdir(), "rookery-trust-"))]);
});
after(async () => {
  await cluster?.stop();
  if (folder) await rm(folder, { recursive: true });
});

/** Returns functions that start devices. All stop with the test. */
function world(t) {
  const begin = async (Device, user) => {
    const relay = await new Relay(cluster.urls[0]).start();
    const device = new Device(relay, user, `device-${count++}`, folder);
    t.after(() => device.stop().finally(() => relay.stop()));
    return { device, digits: await device.start() };
  };
  return {
    people: (...Devices) => Promise.all(Devices.map(async (Device) => (await begin(Device, `user${count++}`)).device)),
    /** Adds a device that `old` approves. */
    async another(Device, old) {
      const { device, digits } = await begin(Device, old.user);
      await old.approve(device.name, digits);
      await eventually(() => device.isActive());
      return device;
    },
  };
}

const arrival = (device, conv, mid) => eventually(() => device.message(conv, mid));
const reads = (device, conv, mid, text) => becomes(() => device.message(conv, mid)?.body, text);
const createGroup = async (admin, ...members) =>
  (
    await admin.chat.createGroup(
      "Family",
      members.map(({ user }) => user),
    )
  ).conv;

/** Lets a relay serve the keys of a stranger in the name of a user. */
async function swapKeys(relay, user) {
  const { chain, devices } = await enrol(user, 1);
  const keys = devices.map(({ device, packages }) => ({ device, package: packages[0] }));
  relay.answer = (call, json) => {
    if (call === `GET /v1/users/${user}/devices`) json.entries = chain;
    if (call === `POST /v1/users/${user}/keys`) json.keys = keys;
    if (call === "POST /v1/chains")
      json.chains = [...json.chains.filter((each) => each.user !== user), { user, entries: chain }];
    if (call === "POST /v1/keys") for (const each of json.users) if (each.user === user) each.keys = keys;
  };
}

/** Each gets the class of the devices under test, and that of the other library. */
const SITUATIONS = {
  async "the answered message, the timer and the origin of an import are those of the sender"({ people }, Own, Other) {
    const [ann, bob, admin] = await people(Own, Other, WebDevice);
    const conv = await createGroup(admin, ann, bob);
    const [lunch, bicycle] = [await bob.send(conv, "Lunch?"), await bob.send(conv, "May I sell your bicycle?")];
    const origin = { id: "1", at: 1_000_000, from: "Mum" };
    const long = { ...origin, from: "Grandmother ".repeat(9) };
    const plain = { replyTo: null, ttl: null, import: undefined };
    for (const [draft, lie] of [
      [{ replyTo: lunch }, (d) => (d.reply_to = bicycle)],
      [{ replyTo: lunch }, (d) => delete d.reply_to],
      [{}, (d) => (d.reply_to = bicycle)],
      [{ ttl: 3_600 }, (d) => delete d.ttl_s],
      [{ ttl: 3_600 }, (d) => (d.ttl_s = 86_400)],
      [{ ttl: 3_600 }, (d) => (d.at += 86_400_000)],
      [{}, (d) => (d.ttl_s = 5)],
      [{}, (d) => (d.client = { import: origin })],
      [{}, (d) => (d.client = { unencrypted: true })],
      [{ import: origin }, (d) => (d.client.import.from = "Dad")],
      [{ import: origin }, (d) => (d.client.import.at = 2_000_000)],
      [{ import: long, replyTo: lunch, ttl: 3_600 }, () => {}],
    ]) {
      ann.relay.changeMessages(lie);
      const { import: data, ...fields } = draft;
      const mid = await bob.send(conv, { body: "Yes", ...fields, ...(data && { client: { import: data } }) });
      const { body, at, replyTo, ttl, client } = await arrival(ann, conv, mid);
      assert.deepEqual({ body, replyTo, ttl, import: client?.import }, { body: "Yes", ...plain, ...draft }, `${lie}`);
      assert.ok(at < Date.now() + 60_000 && !client?.unencrypted, `${lie}`);
    }
  },

  async "a message is not readable under another sender, in another conversation, or twice"({ people }, Own, Other) {
    const [ann, bob, carl] = await people(Own, Other, WebDevice);
    const conv = await createGroup(carl, ann, bob);
    let first;
    ann.relay.changeMessages((d) => (first ??= { ...d }));
    await reads(ann, conv, await bob.send(conv, "Yes"), "Yes");
    for (const [to, shownIn, lie] of [
      [conv, conv, (d) => (d.from = carl.user)],
      [ann.conv, carl.conv, (d) => (d.conv = carl.conv)],
      [ann.conv, conv, (d) => Object.assign(d, { conv, seq: 100 })],
      [conv, conv, (d) => Object.assign(d, { body: first.body, seq: 101 })],
    ]) {
      ann.relay.changeMessages(lie);
      const mid = await bob.send(to, "From Bob");
      assert.equal((await arrival(ann, shownIn, mid)).body, null, `${lie}`);
    }
  },

  async "a text that another device sends again keeps its sender"({ people, another }, Own, Other) {
    const [phone, bob] = await people(Other, WebDevice);
    const laptop = await another(Own, phone);
    await reads(laptop, bob.conv, await bob.send(phone.conv, "Hello"), "Hello");
    const [carl] = await people(WebDevice);
    const sent = [];
    for (const [conv, lie] of [
      [carl.conv, (d) => Object.assign(d, { from: carl.user, conv: carl.conv })],
      [bob.conv, (d) => (d.body = d.body.replace(/.{8}(?=.{8}$)/, "AAAAAAAA"))],
    ]) {
      laptop.relay.changeMessages(lie);
      sent.push(await bob.send(phone.conv, "From Bob"));
      assert.equal((await arrival(laptop, conv, sent.at(-1))).body, null);
    }
    const [moved, damaged] = sent;
    await reads(phone, bob.conv, damaged, "From Bob");
    // The answer to a new device has all messages, and reaches all devices of the user.
    await another(WebDevice, phone);
    await reads(laptop, bob.conv, damaged, "From Bob");
    assert.equal(laptop.message(carl.conv, moved).body, null);
  },

  async "a member whom only the node names gets a line, and is listed"({ people }, Own, Other) {
    const [ann, bob, admin, eve] = await people(Own, Other, WebDevice, WebDevice);
    ann.relay.answer = (call, json) =>
      call.startsWith("GET /v1/groups/") && json.members?.push({ user: eve.user, role: "member" });
    const conv = await createGroup(admin, ann, bob);
    await reads(bob, conv, await ann.send(conv, "Hello"), "Hello");
    await becomes(() => ann.warnings(conv), { ...NO_WARNINGS, unannounced: [eve.user] });
    // These keys lack Eve, but she gets the next ones of Ann.
    await reads(ann, conv, await admin.send(conv, "Hello"), "Hello");
    for (const device of [ann, bob]) {
      await becomes(() => device.warnings(conv), { ...NO_WARNINGS, unannounced: [eve.user] });
      await becomes(() => device.members(conv), [ann, bob, admin, eve].map(({ user }) => user).sort());
    }
  },

  async "a removed member gets no keys, and honest changes cause no warning"({ people }, Own, Other) {
    const [ann, bob, admin, carl, dan] = await people(Own, Other, WebDevice, WebDevice, WebDevice);
    const conv = await createGroup(admin, ann, bob, carl);
    const group = admin.chat.talk(conv);
    await reads(carl, conv, await ann.send(conv, "Hello"), "Hello");
    ann.relay.answer = (call, json) =>
      call.startsWith("GET /v1/groups/") && json.members?.push({ user: carl.user, role: "member" });
    await group.remove(carl.user);
    await dan.chat.joinGroup((await group.link()).secret);
    const welcome = await admin.send(conv, "Welcome");
    for (const device of [ann, bob]) await reads(device, conv, welcome, "Welcome");
    const sent = [];
    bob.relay.frame = ({ ev, d }) => ev === "message" && d.from === ann.user && d.mid > welcome && sent.push({ ...d });
    await reads(bob, conv, await ann.send(conv, "Without Carl"), "Without Carl");
    assert.ok(sent.length);
    for (const message of sent) await assert.rejects(carl.keys.open(message), /no key/);
    // This line is the last result of each watch.
    const [eve] = await people(WebDevice);
    admin.relay.answer = (call, json) =>
      call.startsWith("GET /v1/groups/") && json.members?.push({ user: eve.user, role: "member" });
    await group.update({ title: "Friends" });
    await eventually(() => admin.send(conv, "With Eve").then(() => admin.warnings(conv).unannounced.length));
    for (const device of [ann, bob, dan])
      await becomes(() => device.warnings(conv), { ...NO_WARNINGS, unannounced: [eve.user] });
  },

  async "a key that the chain of its user lacks gets a line"({ people }, Own, Other) {
    const [ann, bob, carl] = await people(Own, Other, WebDevice);
    await swapKeys(bob.relay, carl.user);
    const conv = await createGroup(carl, ann, bob);
    await reads(ann, conv, await bob.send(conv, "Hello"), "Hello");
    await becomes(() => ann.warnings(conv), { ...NO_WARNINGS, withOtherKeys: [carl.user] });
  },

  async "a new device knows the compared keys, and refuses others"({ people, another }, Own, Other) {
    const [phone, bob] = await people(Other, WebDevice);
    const mid = await bob.send(phone.conv, "Hello");
    await reads(phone, bob.conv, mid, "Hello");
    await phone.verify(bob.user);
    const laptop = await another(Own, phone);
    await becomes(async () => (await laptop.contact(bob.user)).verified, true);
    await swapKeys(laptop.relay, bob.user);
    await sleep(CHAIN_AGES);
    await assert.rejects(laptop.send(bob.conv, "Secret"), /keys of \w+ are new/);
  },

  async "a removed device ends, and its earlier message reaches a device that was away"({ people, another }, Own) {
    const [phone, bob, away] = await people(WebDevice, Own, Own);
    const laptop = await another(WebDevice, phone);
    await reads(bob, phone.conv, await laptop.send(bob.conv, "Hello"), "Hello");
    await away.stop();
    const honest = await laptop.send(away.conv, "Before the removal");
    const late = await Promise.all(
      [bob, away].map(({ conv }) => laptop.keys.close(conv, { kind: "text", body: "Late" })),
    );
    await laptop.stop();
    await phone.remove(laptop.name);
    await sleep(CHAIN_AGES);
    await away.start();
    await reads(away, phone.conv, honest, "Before the removal");
    // New keys come from a recent chain.
    await reads(phone, bob.conv, await bob.send(phone.conv, "Hello"), "Hello");
    assert.deepEqual((await bob.contact(phone.user)).devices, [phone.name]);
    await sleep(REMOVAL_ENDS);
    for (const [i, device] of [bob, away].entries()) {
      device.relay.changeMessages((d) => (d.at -= 60_000));
      const { mid } = await phone.chat.call("POST /v1/messages", { to: device.conv, cid: `late-${i}`, ...late[i] });
      assert.equal((await arrival(device, phone.conv, mid)).body, null);
    }
  },

  async "an unknown field of a content reaches a new device"({ people, another }, Own) {
    const [phone, bob] = await people(Own, RustDevice);
    const mid = await bob.send(phone.conv, { body: "Hello", fields: { sticker: { id: 7 }, erased: "forged" } });
    await reads(phone, bob.conv, mid, "Hello");
    const laptop = await another(WebDevice, phone);
    await reads(laptop, bob.conv, mid, "Hello");
    assert.deepEqual((await laptop.chat.messages.find(bob.conv, mid)).unknown, { sticker: { id: 7 } });
  },
};

for (const [library, Own, Other] of [
  ["JavaScript", WebDevice, RustDevice],
  ["Rust", RustDevice, WebDevice],
])
  describe(library, { skip: skip || noRustDevice, concurrency: 4 }, () => {
    for (const [name, run] of Object.entries(SITUATIONS)) test(name, (t) => run(world(t), Own, Other));
  });
