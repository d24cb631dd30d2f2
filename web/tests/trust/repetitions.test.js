// Situations with a node that calls edits and timers expired. Only the JavaScript library repeats them, and both libraries read.

import assert from "node:assert/strict";
import { becomes, eventually } from "../support/eventually.js";
import { WebDevice } from "./devices.js";
import { arrival, createGroup, forge, reads, testBothLibraries } from "./world.js";

const isSilent = ({ kind, body }) => kind === ".mls" && !body.includes(" ");

/** Returns the list of the silent messages of an author that reach a device from now on. */
function silentMessages(device, author) {
  const messages = [];
  device.relay.frame = ({ n, ev, d }) =>
    n && ev === "message" && d.from === author.user && isSilent(d) && messages.push(d);
  return messages;
}

/** Carries out changes whose messages do not reach some devices. Returns their range. */
async function lose(devices, author, count, change) {
  const lost = devices.map(({ relay }) => {
    const numbers = [];
    relay.frame = (frame) => {
      if (frame.ev !== "message" || frame.d.from !== author.user || !isSilent(frame.d)) return;
      numbers.push(frame.d.seq);
      Object.assign(frame, { ev: "none", d: undefined });
    };
    return numbers;
  });
  await change();
  await eventually(() => lost.every((numbers) => numbers.length === count));
  for (const { relay } of devices) relay.frame = () => {};
  return { from: lost[0][0], to: lost[0].at(-1) };
}

/** Lets the node tell a device that a range has expired. It must do so before the first receipt for that range. */
function claimExpiry({ relay }, conv) {
  const claim = { expired: [] };
  relay.frame = ({ ev, d }) => {
    if (ev !== "receipt" || d.conv !== conv) return;
    Object.assign(d, claim.expired.length ? { expired: claim.expired } : { delivered: 0, read: 0 });
  };
  relay.answer = (call, json) => {
    if (call.endsWith("/receipts")) for (const member of json.receipts) member.expired = claim.expired;
  };
  return (...ranges) => (claim.expired = ranges);
}

const edit = async (author, conv, mid, text) =>
  author.chat.talk(conv).edit(await author.chat.talk(conv).find(mid), text);
const isWatching = ({ chat }, conv) => chat.tables.self.has(`repetitions ${conv}`);

/** Waits until a device has all that an author has sent so far. This also causes a receipt. */
const flush = async (author, to, device, conv) => reads(device, conv, await author.send(to, "flush"), "flush");

testBothLibraries({
  async "one device repeats the newest edit and timer, and no node sees their kind"({ people, another }, Own) {
    const [ann, bob] = await people(WebDevice, Own);
    const laptop = await another(WebDevice, ann);
    const expire = [ann, laptop].map((device) => claimExpiry(device, bob.conv));
    const [pay, secret] = [await ann.send(bob.conv, "pay to 1111"), await ann.send(bob.conv, "a secret")];
    await arrival(bob, ann.conv, secret);
    const talk = ann.chat.talk(bob.conv);
    const range = await lose([bob], ann, 5, async () => {
      await edit(ann, bob.conv, pay, "pay to 2222");
      await edit(ann, bob.conv, pay, "pay to 3333");
      await edit(ann, bob.conv, secret, "another secret");
      await talk.setTimer(60);
      await talk.setTimer(3_600);
    });
    await talk.erase({ mid: secret });
    await eventually(async () => (await talk.find(secret)).erased);
    const repeated = silentMessages(bob, ann);
    for (const claim of expire) claim(range);
    await flush(ann, bob.conv, bob, ann.conv);
    await eventually(() => !isWatching(ann, bob.conv) && !isWatching(laptop, bob.conv));
    await flush(ann, bob.conv, bob, ann.conv);
    assert.deepEqual(
      repeated.map(({ reply_to }) => reply_to),
      [undefined, undefined],
    );
    if (Own === WebDevice) {
      assert.equal(bob.message(ann.conv, pay).body, "pay to 3333");
      assert.equal(bob.chat.talk(ann.conv).timer.value, 3_600);
    } else {
      const [timer, { body, replyTo }] = repeated.map(({ mid }) => bob.message(ann.conv, mid));
      assert.deepEqual([JSON.parse(timer.body).ttl_s, body, replyTo], [3_600, "pay to 3333", pay]);
    }
    assert.equal(talk.messages.value.filter(({ change }) => change?.change === "timer").length, 2);
  },

  async "an expiry gives new keys no edit, and overrides no later timer"({ people, startOver }, Own) {
    const [ann, bob] = await people(WebDevice, Own);
    const expire = claimExpiry(ann, bob.conv);
    const pay = await ann.send(bob.conv, "pay to 1111");
    await arrival(bob, ann.conv, pay);
    const talk = ann.chat.talk(bob.conv);
    const range = await lose([bob], ann, 2, async () => {
      await edit(ann, bob.conv, pay, "pay to 2222");
      await talk.setTimer(60);
    });
    await bob.stop();
    const thief = await startOver(bob);
    await thief.chat.talk(ann.conv).setTimer(3_600);
    await becomes(() => talk.timer.value, 3_600);
    const repeated = silentMessages(thief, ann);
    expire(range);
    await flush(ann, bob.conv, thief, ann.conv);
    await eventually(() => !isWatching(ann, bob.conv));
    await flush(ann, bob.conv, thief, ann.conv);
    assert.deepEqual(repeated, []);
  },

  async "in a group, a hidden author names an edit when she writes, and only its readers get it"({ people }, Own) {
    const [ann, bob, dora] = await people(WebDevice, WebDevice, Own);
    const conv = await createGroup(ann, bob);
    await ann.chat.settings({ lastSeen: "contacts" });
    const expire = claimExpiry(ann, conv);
    const pay = await ann.send(conv, "pay to 1111");
    await arrival(bob, conv, pay);
    const range = await lose([bob], ann, 1, () => edit(ann, conv, pay, "pay to 2222"));
    await ann.chat.talk(conv).add(dora.user);
    await flush(ann, conv, dora, conv);
    expire(range);
    const notices = silentMessages(dora, ann);
    // A message outside the outbox causes a receipt, and does not count as her writing.
    await forge(ann, conv, "text", "not typed");
    await eventually(() => ann.chat.messages.summary(conv).expired);
    await flush(bob, conv, ann, conv);
    assert.deepEqual([notices, ann.relay.calls.filter((call) => call.endsWith("/receipts"))], [[], []]);

    await ann.send(conv, "I am here");
    await reads(bob, conv, pay, "pay to 2222");
    await flush(ann, conv, dora, conv);
    assert.equal(notices.length, 1);
    assert.equal(dora.message(conv, notices[0].mid), undefined);
  },

  async "a device asks for a timer whose invitation a node has withheld"({ people }, Own) {
    const [ann, bob] = await people(WebDevice, Own);
    let timer;
    bob.relay.frame = (frame) => {
      if (timer || frame.ev !== "message") return;
      if (isSilent(frame.d)) timer = frame.d.mid;
      else Object.assign(frame, { ev: "none", d: undefined });
    };
    await ann.chat.talk(bob.conv).setTimer(3_600);
    if (Own === WebDevice) await becomes(() => bob.chat.talk(ann.conv).timer.value, 3_600);
    else await becomes(() => bob.message(ann.conv, timer)?.body, '{"ttl_s":3600}');
  },
});
