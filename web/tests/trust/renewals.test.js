// Situations about key generations: a node withholds an invitation, or invents the number of a generation.

import assert from "node:assert/strict";
import { readBody } from "../../e2ee/mls.js";
import { partsOf } from "../../e2ee/streams.js";
import { becomes, eventually } from "../support/eventually.js";
import { WebDevice } from "./devices.js";
import { arrival, createGroup, reads, testBothLibraries } from "./world.js";

/** Sends a text. Returns its generation, as a reader gets it. */
async function generationOfNext(author, reader, conv) {
  const bodies = new Map();
  reader.relay.changeMessages(({ mid, body }) => bodies.set(mid, body));
  const mid = await author.send(conv, "next");
  await reads(reader, conv, mid, "next");
  return partsOf(readBody(bodies.get(mid)).groupId).generation;
}

/** Returns an encrypted body that names another generation. */
function withGeneration(body, generation) {
  const old = readBody(body).groupId;
  const id = old.replace(/\/\d+\//, `/${generation}/`);
  // The id follows the version and the wire format, with its length in one byte.
  const bytes = Buffer.from(body, "base64");
  const parts = [bytes.subarray(0, 4), Buffer.of(id.length), Buffer.from(id), bytes.subarray(5 + old.length)];
  const changed = Buffer.concat(parts).toString("base64");
  assert.equal(readBody(changed).groupId, id);
  return changed;
}

testBothLibraries({
  async "a member whose invitation is withheld gets the message, and the keys of the next one"({ people }, Own, Other) {
    const [ann, bob, cy] = await people(Own, Other, WebDevice);
    const conv = await createGroup(cy, ann, bob);
    assert.equal(await generationOfNext(ann, bob, conv), 1);
    // Ann has handled the change when she reads a later message.
    let hasLeft = false;
    ann.relay.frame = ({ ev, d }) => (hasLeft ||= ev === "group" && d.change === "left");
    await cy.chat.talk(conv).leave();
    await eventually(() => hasLeft);
    await reads(ann, cy.conv, await cy.send(ann.conv, "bye"), "bye");
    bob.relay.frame = ({ ev, d }) => {
      if (ev === "message" && d.from === ann.user && d.conv === conv && d.body.includes(" ")) d.body = "";
    };
    await reads(bob, conv, await ann.send(conv, "lost"), "lost");
    // Bob can get the answer before Ann gets its confirmation.
    await becomes(() => generationOfNext(ann, bob, conv), 3);
  },

  async "the number of an unreadable generation counts, unless it is near the last one"({ people }, Own) {
    const [ann, bob] = await people(Own, WebDevice);
    const conv = await createGroup(bob, ann);
    ann.relay.frame = ({ ev, d }) => {
      if (ev === "message" && d.from === bob.user && d.conv === conv)
        d.body = withGeneration(d.body.split(" ").at(-1), d.kind === "mls" ? 7 : 999_999_998);
    };
    await arrival(ann, conv, await bob.send(conv, "changed"));
    assert.equal(await generationOfNext(ann, bob, conv), 8);
  },
});
