// Situations with a lying node or a removed device. Each runs against both libraries, and follows a row of the table
// "Values from a node" in `docs/reference/trust.md`.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { enrol } from "../../e2ee/tests/simulated-devices.js";
import { becomes, eventually } from "../support/eventually.js";
import { RustDevice, WebDevice } from "./devices.js";
import { arrival, ask, createGroup, damaged, forge, post, reads, testBothLibraries, uploads } from "./world.js";

/** Times of the rules in milliseconds, each with some room: the end of a removed key, and the age of a chain for new keys. */
const REMOVAL_ENDS = 6_000;
const CHAIN_AGES = 11_000;
const NO_WARNINGS = { unannounced: [], withOtherKeys: [] };

/** Lets a relay serve the keys of a stranger in the name of a user. */
async function swapKeys(relay, user) {
  const { chain, devices } = await enrol(user, 1);
  const keys = devices.map(({ device, packages }) => ({ device, package: packages[0] }));
  relay.answer = (call, json) => {
    if (call.startsWith(`GET /v1/users/${user}/devices`)) json.entries = chain;
    if (call === `POST /v1/users/${user}/keys`) json.keys = keys;
    if (call === "POST /v1/chains")
      json.chains = [...json.chains.filter((each) => each.user !== user), { user, entries: chain }];
    if (call === "POST /v1/keys") for (const each of json.users) if (each.user === user) each.keys = keys;
  };
}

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
    await eventually(() => first);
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
      [bob.conv, (d) => (d.body = damaged(d.body))],
    ]) {
      laptop.relay.changeMessages(lie);
      sent.push(await bob.send(phone.conv, "From Bob"));
      assert.equal((await arrival(laptop, conv, sent.at(-1))).body, null);
    }
    const [moved, changed] = sent;
    await reads(phone, bob.conv, changed, "From Bob");
    // The answer to a new device has all messages, and reaches all devices of the user.
    await another(WebDevice, phone);
    await reads(laptop, bob.conv, changed, "From Bob");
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

  async "a visible content in a silent kind is dropped, also when its author resends it"({ people }, Own) {
    const [ann, bob, admin] = await people(Own, WebDevice, WebDevice);
    const conv = await createGroup(admin, ann, bob);
    const notice = await admin.send(conv, "Notice");
    await admin.chat.talk(conv).update({ post: "admins" });
    const mids = [await forge(bob, conv, "text", "Smuggled", { kind: ".mls" })];
    ann.relay.frame = ({ ev, d }) => ev === "message" && d.reply_to === notice && (d.body = damaged(d.body));
    mids.push(await forge(bob, conv, "text", "Resent", { kind: ".mls", reply_to: notice }));
    const answer = JSON.stringify({ messages: [{ mid: mids[1], kind: "text", body: "Resent" }] });
    await forge(bob, conv, ".earlier", answer);
    await reads(ann, conv, await admin.send(conv, "Last"), "Last");
    for (const mid of mids) assert.equal(ann.message(conv, mid), undefined);
  },

  async "where only admins post, a timer counts by its sender's role on arrival"({ people }, Own) {
    const [ann, bob, admin, late] = await people(Own, WebDevice, WebDevice, Own);
    const conv = await createGroup(admin, ann, bob);
    const group = admin.chat.talk(conv);
    const verdicts = new Map();
    const timer = async (counts, body) => verdicts.set(await forge(bob, conv, ".timer", JSON.stringify(body)), counts);
    const check = async (device) => {
      await reads(device, conv, await admin.send(conv, "Last"), "Last");
      for (const [mid, counts] of verdicts) assert.equal(!!device.message(conv, mid), counts);
      verdicts.clear();
    };
    await reads(ann, conv, await admin.send(conv, "Hello"), "Hello");
    // The log has all changes before the device judges the first timer.
    await ann.stop();
    await timer(true, { ttl_s: 3_600 });
    await group.update({ post: "admins" });
    await timer(false, { ttl_s: 300 });
    await timer(false, { ttl_s: 400, at: Date.now() + 60_000, by: admin.user, seq: 99 });
    await group.role(bob.user, "admin");
    await timer(true, { ttl_s: 7_200 });
    await group.role(bob.user, "member");
    await timer(false, { ttl_s: 500 });
    await ann.start();
    await check(ann);
    await assert.rejects(bob.chat.talk(conv).setTimer(300), { code: "forbidden" });
    // A later member has seen none of these changes.
    await group.add(late.user);
    await check(late);
    await timer(false, { ttl_s: 600 });
    await group.update({ post: "all" });
    await timer(true, { ttl_s: 700 });
    await check(late);
  },

  async "where admins keep control, a member's timer does not count"({ people }, Own) {
    const [ann, bob, admin, late] = await people(Own, WebDevice, WebDevice, Own);
    const conv = await createGroup(admin, ann, bob);
    const group = admin.chat.talk(conv);
    const notice = await admin.send(conv, "Notice");
    const counts = async (device) => {
      const timer = await forge(bob, conv, ".timer", JSON.stringify({ ttl_s: 300 }));
      await reads(device, conv, await bob.send(conv, "Last"), "Last");
      return !!device.message(conv, timer);
    };
    await group.update({ control: "admins" });
    assert.equal(await counts(ann), false);
    await assert.rejects(bob.chat.talk(conv).setTimer(300), { code: "forbidden" });
    await assert.rejects(bob.chat.talk(conv).pin(await arrival(bob, conv, notice), true), { code: "forbidden" });
    // A later member has not seen the change.
    await group.add(late.user);
    await reads(late, conv, await admin.send(conv, "Welcome"), "Welcome");
    assert.equal(await counts(late), false);
    await group.update({ control: "all" });
    assert.equal(await counts(late), true);
  },

  async "a removed member cannot write with old keys, until added again"({ people }, Own) {
    const [ann, carl, admin] = await people(Own, WebDevice, WebDevice);
    const conv = await createGroup(admin, ann, carl);
    const before = await carl.send(conv, "Before");
    const { body } = await carl.keys.close(conv, { kind: "text", body: "After" });
    await admin.chat.talk(conv).remove(carl.user);
    await reads(ann, conv, before, "Before");
    let forged;
    ann.relay.changeMessages((d) => {
      // The event of an earlier message can come after a page of the history has brought it.
      if (d.from === admin.user) forged ??= d.mid;
      if (d.mid === forged) Object.assign(d, { from: carl.user, body });
    });
    const replaced = await admin.send(conv, "Replaced");
    await reads(ann, conv, await admin.send(conv, "Last"), "Last");
    assert.equal(forged, replaced);
    assert.equal(ann.message(conv, forged), undefined);
    await admin.chat.talk(conv).add(carl.user);
    await reads(carl, conv, await admin.send(conv, "Welcome"), "Welcome");
    await reads(ann, conv, await carl.send(conv, "Back"), "Back");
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

  async "an ended chain counts until the log is read, is marked, and gets nothing"({ people, startOver }, Own) {
    const [ann, old] = await people(Own, WebDevice);
    await ann.stop();
    const honest = await old.send(ann.conv, "Before the end");
    const late = await old.keys.close(ann.conv, { kind: "text", body: "Late" });
    const bob = await startOver(old);
    await ann.start();
    await reads(ann, bob.conv, honest, "Before the end");
    assert.equal(ann.message(bob.conv, honest).formerKeys, true);
    const sent = [];
    bob.relay.frame = ({ ev, d }) => ev === "message" && d.from === ann.user && sent.push({ ...d });
    await reads(bob, ann.conv, await ann.send(bob.conv, "For the new keys"), "For the new keys");
    for (const message of sent) await assert.rejects(old.keys.open(message));
    ann.relay.changeMessages((d) => (d.at -= 60_000));
    const { mid } = await post(bob, ann.conv, late);
    assert.equal((await arrival(ann, bob.conv, mid)).body, null);
  },

  async "a deleted stranger is readable, is not compared, and gets nothing"({ people }, Own) {
    const [ann, bob] = await people(Own, WebDevice);
    await ann.stop();
    const mid = await bob.send(ann.conv, "Goodbye");
    await bob.chat.call("DELETE /v1/account", { confirm: bob.user });
    await ann.start();
    await reads(ann, bob.conv, mid, "Goodbye");
    assert.equal(ann.message(bob.conv, mid).formerKeys, true);
    assert.ok(!(await ann.contact(bob.user))?.verified);
    await assert.rejects(ann.send(bob.conv, "Secret"));
    assert.ok(!ann.relay.calls.includes(`POST /v1/users/${bob.user}/keys`));
  },

  async "an ended chain that is neither known nor linked is refused"({ people, startOver }, Own, Other) {
    const [ann, bob] = await people(Own, Other);
    await ann.stop();
    const mid = await bob.send(ann.conv, "Hello");
    await bob.stop();
    await startOver(await startOver(bob));
    // The chain between the two has the only hash that links them.
    let unlinked;
    ann.relay.answer = (_, { ended }) => ended?.pop() && (unlinked = ended);
    await ann.start();
    assert.equal((await arrival(ann, bob.conv, mid)).body, null);
    assert.equal(unlinked.length, 1);
  },

  async "after a trimmed log, a gap shows, and only a genuine kept invitation counts"({ people }, Own, Other) {
    const [ann, ...senders] = await people(Own, Other, WebDevice, WebDevice);
    const [bob, forged, foreign] = senders;
    ann.relay.withheld = [];
    const lost = await Promise.all(senders.map((sender) => sender.send(ann.conv, "Lost")));
    await eventually(() => lost.every((mid) => ann.relay.withheld.some(({ d }) => d.mid === mid)));
    await ann.stop();
    ann.relay.trim();
    const mids = await Promise.all(senders.map((sender) => sender.send(ann.conv, "Hello")));
    await Promise.all(senders.map((sender) => sender.stop()));
    ann.relay.frame = ({ ev, d }) => {
      if (ev !== "message" || d.kind !== ".mls") return;
      if (d.from === forged.user) d.body = d.body.replace(/^\S+/, damaged);
      if (d.from === foreign.user) d.from = bob.user;
    };
    await ann.start();
    await reads(ann, bob.conv, mids[0], "Hello");
    assert.equal((await arrival(ann, forged.conv, mids[1])).body, null);
    assert.equal((await arrival(ann, foreign.conv, mids[2])).body, null);
    await eventually(() => ann.hasGap(bob.conv));
  },

  async "a device from an old copy replaces its key packages"({ people }, Own, Other) {
    const [ann, bob] = await people(Own, Other);
    const restart = async (change) => {
      await ann.stop();
      const [before, result] = [uploads(ann), await change()];
      await ann.start();
      await eventually(() => uploads(ann) > before);
      return result;
    };
    await eventually(() => uploads(ann));
    const restore = await restart(() => {
      ann.relay.answer = (call, json) => call.includes("digests") && Object.assign(json, { single: 0, last: false });
      return ann.copy();
    });
    ann.relay.answer = () => {};
    await restart(restore);
    const mid = await bob.send(ann.conv, "Hello");
    await bob.stop();
    await reads(ann, bob.conv, mid, "Hello");
  },

  async "a device asks again when the author is heard from"({ people }, Own, Other) {
    const [ann, bob] = await people(Own, Other);
    await reads(bob, ann.conv, await ann.send(bob.conv, "Hello"), "Hello");
    let [first, questions] = [undefined, 0];
    ann.relay.changeMessages((d) => d.from === bob.user && d.mid === (first ??= d.mid) && (d.body = damaged(d.body)));
    bob.relay.frame = ({ ev, d }) => {
      if (ev !== "message" || d.kind !== ".mls" || d.body.includes(" ")) return;
      d.body = damaged(d.body);
      questions++;
    };
    const mid = await bob.send(ann.conv, "Damaged");
    await eventually(() => questions);
    await ann.stop();
    await ann.skipQuestions(mid);
    bob.relay.frame = () => {};
    await ann.start();
    await bob.send(ann.conv, "Back again");
    await reads(ann, bob.conv, mid, "Damaged");
  },

  async "a later device of the author answers only the recorded readers"({ people, another, startOver }, Own, Other) {
    const [phone, bob, old, eve] = await people(Other, WebDevice, WebDevice, WebDevice);
    const conv = await createGroup(bob, phone);
    const before = await phone.send(conv, "Before Eve");
    const moved = await phone.send(bob.conv, "Moved");
    const [forOld, forEve] = [await phone.send(old.conv, "For the old keys"), await phone.send(eve.conv, "For Eve")];
    await bob.chat.talk(conv).add(eve.user);
    const frame = ({ d }) => {
      if (d?.mid === moved) d.conv = eve.conv;
      if (d?.mid) d.audience = ["forged", Date.now()];
    };
    const laptop = await another(Own, phone, { frame });
    await reads(laptop, conv, before, "Before Eve");
    await reads(laptop, eve.conv, forEve, "For Eve");
    await phone.stop();
    // Their next keys include the laptop.
    for (const device of [bob, eve]) await reads(device, laptop.conv, await laptop.send(device.conv, "Hello"), "Hello");
    const question = { mids: [before, moved, forOld, forEve], places: { [before]: { conv } } };
    const ofOtherChain = await ask(await startOver(old), laptop, question);
    const [ofEve, ofBob] = [await ask(eve, laptop, question), await ask(bob, laptop, { ...question, mids: [before] })];
    await becomes(ofBob, ["Before Eve"]);
    await becomes(ofEve, ["For Eve"]);
    assert.deepEqual(ofOtherChain(), []);
  },

  async "a device that has missed the recorded chain resends nothing to the next one"(world, Own, Other) {
    const [phone, old, carl] = await world.people(Other, WebDevice, WebDevice);
    const laptop = await world.another(Own, phone);
    await eventually(() => uploads(laptop));
    await laptop.stop();
    const secret = await phone.send(old.conv, "For the old keys");
    await phone.stop();
    const bob = await world.startOver(old);
    await laptop.start();
    await reads(laptop, bob.conv, secret, "For the old keys");
    const mid = await laptop.send(carl.conv, "For Carl");
    const ofBob = await ask(bob, laptop, { mids: [secret] });
    // An answer to Bob would leave before the answer to this later question.
    await becomes(await ask(carl, laptop, { mids: [mid] }), ["For Carl"]);
    await reads(bob, laptop.conv, await laptop.send(bob.conv, "Last"), "Last");
    assert.deepEqual(ofBob(), []);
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

testBothLibraries(SITUATIONS);
