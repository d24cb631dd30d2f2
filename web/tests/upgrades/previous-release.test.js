// Test of an upgrade: open tabs and profiles of the previous release go on with this version. ROOKERY_PREVIOUS names its program.

import assert from "node:assert/strict";
import { browserTest, installed, makeContacts, messages, say, UNREACHABLE } from "../support/browser.js";
import { assertChatGoesOn, assertHistory, changeVersion, writeHistory } from "./scene.js";

const previous = process.env.ROOKERY_PREVIOUS;

browserTest(
  "profiles of the previous release keep their keys, history and files, and write with new accounts",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
    await Promise.all([installed(ann), installed(bob), makeContacts(ann, bob)]);
    const { number, ofAnn, ofBob } = await writeHistory(visit, ann, bob);

    await visit.cluster.upgrade();
    await say(ann, "A wolpertinger of the old tab");
    await changeVersion(bob, ofBob);
    await messages(bob).filter({ hasText: "of the old tab" }).waitFor();
    await assertHistory(bob, number);
    assert.equal(await bob.evaluate(async () => (await caches.keys()).length), 1);

    await ann.goto("about:blank");
    await changeVersion(ann, ofAnn);
    await assertChatGoesOn(visit, ann, bob, visit.user("ann"), await visit.join("Cleo"));
  },
  {
    isDefault: true,
    previous,
    allowed: UNREACHABLE,
    skip: !previous && "ROOKERY_PREVIOUS is not set; `.ci/build-previous` prints its value",
    hasServiceWorker: true,
  },
);
