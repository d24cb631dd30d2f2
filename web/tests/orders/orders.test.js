// Seeded orders of a device's messages end right, even beside a tab of a release. `.ci/nightly orders` runs further seeds.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Excuses } from "../../tools/excuses.js";
import { RELEASES } from "../upgrades/recordings.js";
import { lacks } from "../upgrades/released-sources.js";
import { judge } from "./judge.js";
import { DIRECT, GROUP } from "./node.js";
import { Order, present, released, reportOf, run, shrink } from "./order.js";
import { CHECKED_SEEDS, MIXED_SEEDS } from "./seeds.js";
import { stepsOf, withCall } from "./steps.js";

/** Steps with which a release goes wrong on its own. */
const FAULTY_STEPS = {
  "0.4.0": ["crash", "full", "recover", "answer", "editHere"],
  "0.5.0": ["editHere"],
};

const now = await present();

/** Asserts that steps end right. Otherwise the message has the shortest story. Returns the excused differences. */
async function assertRight(libraries, steps, seed) {
  const { faults, excused } = await run(libraries, steps);
  const [fault] = faults;
  if (fault) assert.fail(`seed ${seed}\n${reportOf(await run(libraries, await shrink(libraries, steps, fault.kind)))}`);
  return excused;
}

test("the first orders end right, and so do all that have failed before", async (t) => {
  const excuses = new Excuses();
  for (const seed of CHECKED_SEEDS) excuses.add(await assertRight([now], stepsOf(seed), seed));
  t.diagnostic(`${excuses}`);
});

const skip = lacks("3831a8c8");

test("the orders that have failed beside a tab of 0.6.0 end right", { skip }, async () => {
  const old = await released("3831a8c8");
  for (const seed of MIXED_SEEDS) await assertRight([now, old], stepsOf(seed), seed);
});

test("a message stays unread if a tab of 0.6.0 writes it while the log is being repeated", { skip }, async () => {
  const order = new Order([now, await released("3831a8c8")]);
  const { node, scheduler, browser } = order;
  const leader = order.openTab();
  await scheduler.pass(400);
  const older = order.openTab();
  node.accept({ conv: GROUP, from: "bob", kind: "mls", body: "first" });
  node.accept({ conv: DIRECT, from: "bob", kind: "text", body: "second" });
  await scheduler.pass(400);
  // The link stalls after the first repeated event.
  const handle = node.handle.bind(node);
  node.handle = (socket, frame) => {
    const deliver = (reply) => reply.n !== 2 && reply.ev !== "caught_up" && socket.deliver(reply);
    handle({ ...socket, deliver }, frame);
  };
  node.restore(2);
  await scheduler.pass(2_000);
  assert.deepEqual([leader.chat.data.era, leader.chat.data.position.n], [1, 1]);
  assert.ok(order.recover(older));
  await scheduler.pass(400);
  node.handle = handle;
  node.disconnect();
  await judge(order);
  for (const tab of browser.tabs) tab.close();
  assert.deepEqual(order.faults, []);
});

for (const { version, commit } of RELEASES.slice(RELEASES.findIndex(({ version }) => version === "0.4.0"))) {
  const name = `a tab of ${version} shares the database with a present one, and either can have the socket`;
  test(name, { skip: lacks(commit) }, async (t) => {
    const excuses = new Excuses();
    const old = await released(commit);
    for (let seed = 1; seed <= 200; seed++) {
      const all = stepsOf(seed).filter(({ action }) => !FAULTY_STEPS[version]?.includes(action));
      // 0.4.0 also goes wrong with a history from before its sign-in.
      const [open, ...steps] = all.slice(all.findIndex(({ action }) => action === "openTab"));
      const order = [seed % 2 ? [now, old] : [old, now], withCall([open, { ...open, id: -1 }, ...steps], seed)];
      excuses.add(await assertRight(...order, seed));
    }
    t.diagnostic(`${excuses}`);
  });
}
