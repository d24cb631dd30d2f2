// Situations in which a node damages messages, so that a device asks for them.

import assert from "node:assert/strict";
import { eventually } from "../support/eventually.js";
import { WebDevice } from "./devices.js";
import { createGroup, damaged, reads, testBothLibraries, uploads } from "./world.js";

/** Whether a frame has a silent message of a user that is not an invitation. */
const isQuestion = ({ ev, d }, { user }) =>
  ev === "message" && d.from === user && d.kind === ".mls" && !d.body.includes(" ");

/** Damages the first visible message of each author on its way to a device. */
function damageFirstMessages({ relay }) {
  const first = {};
  relay.changeMessages((d) => d.mid === (first[d.from] ??= d.mid) && (d.body = damaged(d.body)));
}

/** Returns the questions of a user that reach a device from now on. */
function watchQuestions({ relay }, asker) {
  const seen = [];
  relay.frame = (frame) => isQuestion(frame, asker) && seen.push(frame.d);
  return seen;
}

testBothLibraries({
  async "after a lost question, only the author gets the later ones"({ people }, Own) {
    const [ann, author, member] = await people(Own, WebDevice, WebDevice);
    const conv = await createGroup(author, ann, member);
    damageFirstMessages(ann);
    const questions = watchQuestions(member, ann);
    author.relay.frame = (frame) =>
      isQuestion(frame, ann) && frame.d.conv === conv && Object.assign(frame, { ev: "none", d: {} });
    const mid = await author.send(conv, "Damaged");
    await eventually(() => questions.length);
    await ann.stop();
    await ann.skipQuestions(mid);
    const restartedAt = Date.now();
    await ann.start();
    await author.send(conv, "Back again");
    await reads(ann, conv, mid, "Damaged");
    await reads(member, conv, await ann.send(conv, "Thanks"), "Thanks");
    assert.ok(questions.every(({ at }) => at < restartedAt));
  },

  async "a damaged message makes a hidden user ask a contact, but no stranger"({ people, another }, Own) {
    const [ann, stranger, contact] = await people(Own, WebDevice, WebDevice);
    const laptop = await another(WebDevice, ann);
    await laptop.chat.settings({ lastSeen: "contacts" });
    await eventually(() => uploads(laptop));
    await laptop.stop();
    if (ann.chat) ann.chat.options.requests = true;
    await reads(contact, ann.conv, await ann.send(contact.conv, "Hello"), "Hello");
    damageFirstMessages(ann);
    const questions = watchQuestions(stranger, ann);
    await stranger.send(ann.conv, "Are you online?");
    await reads(ann, contact.conv, await contact.send(ann.conv, "Damaged"), "Damaged");
    await reads(stranger, contact.conv, await contact.send(stranger.conv, "Marker"), "Marker");
    assert.deepEqual(questions, []);
  },
});
