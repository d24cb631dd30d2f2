// Situations with an author who hides when she is online, or has blocked a member. An answer shows that she is online.

import assert from "node:assert/strict";
import { becomes, eventually } from "../support/eventually.js";
import { WebDevice } from "./devices.js";
import { ask, createGroup, reads, testBothLibraries, uploads } from "./world.js";

/** More than the time in which answers may follow a message, in milliseconds. */
const LATER = 600_000;

/** Restarts a device behind a relay whose clock is ahead. `change` gets each frame. */
async function restartLater(device, change) {
  await device.stop();
  const before = device.relay.calls.length;
  device.relay.answer = (_, json) => json.server_time_ms && (json.server_time_ms += LATER);
  device.relay.frame = (frame) => {
    if (frame.d?.at) frame.d.at += LATER;
    change(frame);
  };
  await device.start();
  await eventually(() => device.relay.calls.slice(before).some((call) => /^GET \/v1\/devices\/.+\/keys/.test(call)));
}

testBothLibraries({
  async "a hidden author answers a stranger only after she writes in that group, and never a blocked user"(world, Own) {
    const [ann, stranger, blocked, contact] = await world.people(Own, WebDevice, WebDevice, WebDevice);
    const laptop = await world.another(WebDevice, ann);
    await laptop.chat.settings({ lastSeen: "contacts" });
    await laptop.chat.block(blocked.user);
    await eventually(() => uploads(laptop));
    await laptop.stop();
    const [club, choir] = [await createGroup(contact, ann, stranger, blocked), await createGroup(stranger, ann)];
    const mid = await ann.send(club, "At eight");
    await reads(stranger, club, mid, "At eight");
    let isLying = false;
    await restartLater(ann, ({ ev, d }) => isLying && ev === "sent" && d.conv === choir && (d.conv = club));
    if (ann.chat) ann.chat.options.requests = true;
    /** Ann handles questions in their order, so the answer to a contact comes after all earlier ones. */
    const waitForAnswers = async (text) => {
      const answers = await ask(contact, ann, { mids: [await ann.send(contact.conv, text)] });
      await eventually(() => answers().includes(text));
    };

    const question = { mids: [mid], places: { [mid]: { conv: club } } };
    const [ofStranger, ofBlocked] = [
      await ask(stranger, { conv: club }, question),
      await ask(blocked, { conv: club }, question),
    ];
    await ask(stranger, ann, question);
    await waitForAnswers("First");
    isLying = true;
    await ann.send(choir, "Elsewhere");
    await waitForAnswers("Second");
    assert.deepEqual(ofStranger(), []);

    await ann.send(club, "Or at nine");
    await becomes(ofStranger, ["At eight"]);
    await waitForAnswers("Third");
    assert.deepEqual(ofBlocked(), []);
  },
});
