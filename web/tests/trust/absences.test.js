// Situations in which a node claims that a device has missed a change.

import assert from "node:assert/strict";
import { becomes, eventually } from "../support/eventually.js";
import { WebDevice } from "./devices.js";
import { createGroup, reads, testBothLibraries } from "./world.js";

const DAY = 86_400_000;

/** Lets the relay of a device drop the addition of a member. The device is stopped afterwards. */
async function missAddition(device, admin, conv, newcomer) {
  device.relay.withheld = [];
  await admin.chat.talk(conv).add(newcomer.user);
  await eventually(() => device.relay.withheld.some(({ ev }) => ev === "group"));
  await device.stop();
  device.relay.trim();
}

testBothLibraries({
  async "a dropped erasure is a gap, which no invented fork closes"({ people }, Own) {
    const [ann, bob] = await people(Own, WebDevice);
    const talk = bob.chat.talk(ann.conv);
    const sent = await talk.send("Pay to 1111");
    await reads(ann, bob.conv, sent.mid, "Pay to 1111");
    ann.relay.withheld = [];
    await talk.erase(sent);
    await eventually(() => ann.relay.withheld.some(({ ev }) => ev === "erased"));
    await ann.stop();
    ann.relay.trim();
    const { n } = ann.relay.trimmed;
    ann.relay.answer = (call, json) => call.startsWith("GET /v1/trimmed") && (json.forks = [{ epoch: json.epoch, n }]);
    await ann.start();
    await reads(ann, bob.conv, await bob.send(ann.conv, "Later"), "Later");
    await eventually(() => ann.hasGap(bob.conv));
    assert.equal(ann.message(bob.conv, sent.mid).body, "Pay to 1111");
  },

  async "a reader has joined while away only after an absence by the device's own clock"({ people }, Own) {
    const [ann, admin, carl, eve] = await people(Own, WebDevice, WebDevice, WebDevice);
    const conv = await createGroup(admin, ann);
    await reads(ann, conv, await admin.send(conv, "Hello"), "Hello");
    await missAddition(ann, admin, conv, carl);
    await ann.backdate(35 * DAY);
    await ann.start();
    await eventually(() => ann.hasGap(conv));
    await admin.send(conv, "With Carl");
    await becomes(() => ann.joinedWhileAway(conv), [carl.user]);

    // This time, only the node claims that days have passed.
    await missAddition(ann, admin, conv, eve);
    const advance = (fields) => fields?.server_time_ms && (fields.server_time_ms += 10 * DAY);
    ann.relay.frame = ({ d, ok }) => [d, ok].forEach(advance);
    ann.relay.answer = (_, json) => advance(json);
    await ann.start();
    await admin.send(conv, "With Eve");
    await becomes(() => ann.warnings(conv).unannounced, [eve.user]);
    assert.deepEqual(ann.joinedWhileAway(conv), [carl.user]);
  },
});
