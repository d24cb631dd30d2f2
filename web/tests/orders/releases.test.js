// The library of a release writes a database with badges, and this one converts it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { RELEASES } from "../upgrades/recordings.js";
import { DIRECT, GROUP } from "./node.js";
import { Order, present, released } from "./order.js";

const now = await present();

const badgesOf = ({ chat }) =>
  [DIRECT, GROUP].map((conv) => chat.conversations.value.find((entry) => entry.conv === conv)?.unread);

// The first two releases do not run in this browser. Their summaries have the form of the third.
for (const { version, commit } of RELEASES.slice(2)) {
  test(`the database of version ${version} keeps its badges, even offline`, async (t) => {
    const old = await released(commit);
    if (!old) return t.skip("the clone lacks this release");
    const order = new Order([old, now], []);
    const { node, scheduler, database } = order;
    const send = (conv, client) => node.accept({ conv, from: "bob", kind: "text", body: "Hello", client });
    // The device knows these only from the nodes' count.
    const unloaded = [send(DIRECT), send(DIRECT), send(DIRECT)];
    const tab = order.openTab();
    await scheduler.pass(1_000);
    for (const conv of [DIRECT, GROUP, GROUP]) send(conv);
    send(GROUP, { mentions: ["ann"] });
    node.read(GROUP, 1);
    await scheduler.pass(1_000);
    assert.deepEqual(badgesOf(tab), [4, 2]);

    order.setOffline(true);
    const upgraded = order.install(now);
    await scheduler.pass(1_000);
    assert.deepEqual(badgesOf(upgraded), [4, 2]);
    assert.ok(upgraded.chat.conversations.value.find(({ conv }) => conv === GROUP).mentioned);
    const { unread, recent, nodeCount } = database.summary(DIRECT);
    assert.deepEqual([unread, recent, nodeCount.count], [0, [], 3]);

    order.setOffline(false);
    node.erase(unloaded[0]);
    await scheduler.pass(40_000);
    assert.deepEqual(badgesOf(upgraded), [3, 2]);
    upgraded.close();
  });
}
