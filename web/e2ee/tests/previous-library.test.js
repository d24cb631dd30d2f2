// Test of the encryption with the library of the previous release: a program can have its own copy, and load `seal.js` from a node.

import assert from "node:assert/strict";
import { test } from "node:test";
import WebSocket from "ws";
import { skip, start, until } from "../../client/tests/cluster.js";
import { RELEASES } from "../../tests/upgrades/recordings.js";
import { lacks } from "../../tests/upgrades/released-sources.js";
import { releasedLibrary } from "../../tests/walk/library.js";
import { openSeal } from "../seal.js";
import { Device } from "./backup/devices.js";

test("a library before 0.7.0 is refused, and its chat is closed", ({ mock }) => {
  const chat = { privacyState: {}, close: mock.fn() };
  assert.throws(() => openSeal(chat), /0\.7\.0 or newer/);
  assert.equal(chat.close.mock.callCount(), 1);
});

const { commit } = RELEASES.at(-1);

test("a new device with the previous library gets the earlier messages", { skip: skip || lacks(commit) }, async (t) => {
  const load = await releasedLibrary(commit, `export { openChat } from "./client/rookery.js";`);
  const cluster = await start(1, "", { url: "" });
  t.after(async () => {
    await Promise.all(Device.running.splice(0).map((device) => device.stop()));
    await cluster.stop();
  });
  const open = (url, user, options) =>
    load(globalThis).openChat({
      url,
      WebSocket,
      login: { user, password: "correct horse", register: true },
      ...options,
    });
  const enter = (user) => Object.assign(new Device(cluster.urls[0], user), { open }).start();
  const [ann, bob] = await Promise.all(["ann", "bob"].map(enter));
  const talk = bob.chat.talk(ann.conv);
  await talk.send("one");
  await talk.edit(await talk.send("two"), "second");
  await ann.sees(bob, "second");

  const laptop = await enter("ann");
  const { messages } = laptop.chat.talk(bob.conv);
  await until(messages, (all) => all.length === 2);
  await until(ann.encryption.requests, (requests) => requests.length);
  await ann.encryption.approve(laptop.name, laptop.encryption.device.value.digits);
  await until(messages, (all) => `${all.map(({ body }) => body)}` === "one,second");
  assert.equal(laptop.chat.conversations.value.find(({ conv }) => conv === bob.conv).last.body, "second");
});
