// Tests of the gaps that a backup closes, on a node that drops each message as soon as all devices have it.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { memoryStore } from "../../../client/rookery.js";
import { skip, start, until } from "../../../client/tests/cluster.js";
import { eventually } from "../../../tests/support/eventually.js";
import { Device } from "./devices.js";

let cluster;

before(async () => {
  if (!skip) cluster = await start(1, "[mailbox]\nhistory_days = 0", { url: "", shards: 1 });
});
after(async () => {
  await Promise.all(Device.running.map((device) => device.stop()));
  await cluster?.stop();
});

/** Lets a user write a note, and waits until the node has dropped it. */
async function note({ chat, conv }, text) {
  const { mid } = await chat.talk(conv).send(text);
  const { n } = await eventually(() => chat.messages.find(conv, mid));
  await eventually(async () => (await chat.call("GET /v1/trimmed", {})).n >= n);
}

/** Returns the texts and the gap lines of a user's notes on a recovered device. */
async function recoveredNotes(old) {
  const next = await old.recovered();
  await eventually(() => !next.chat.tables.self.get("holes").open.length);
  await next.save();
  const shown = await until(next.chat.talk(old.conv).messages, (all) => all.some(({ body }) => body));
  return shown.map(({ body, change }) => change?.change ?? body);
}

/** Returns a store with the rows that a mocked `write` has got so far. */
async function copyOf({ write }) {
  const copy = memoryStore();
  for (const call of write.mock.calls) await copy.write(structuredClone(call.arguments[0]));
  return copy;
}

test("after a renewal, the complete backup of a lost device leaves no gap", { skip }, async () => {
  const ann = await (await new Device(cluster.urls[0], "ann").start()).protect();
  await note(ann, "saved");
  await ann.save();
  await ann.stop();
  await cluster.command("renew", "--yes");
  assert.deepEqual(await recoveredNotes(ann), ["saved"]);
});

test("an old copy of a profile leaves no gap for the messages that it finds in the backup", { skip }, async (t) => {
  const bob = new Device(cluster.urls[0], "bob");
  for (const store of [bob.store, bob.vault]) t.mock.method(store, "write");
  await note(await bob.start(), "before the copy");
  await bob.stop();
  const copy = { store: await copyOf(bob.store), vault: await copyOf(bob.vault) };
  await (await bob.start()).protect();
  await note(bob, "after the copy");
  await bob.save();
  await bob.stop();

  await Object.assign(bob, copy).start();
  await eventually(() => bob.chat.messages.summary(bob.conv).gaps);
  await note(bob, "after the return");
  // One run closes the gap, and replaces the coverage of this device.
  await bob.encryption.openBackup({ code: bob.code });
  await bob.reaches("saved");
  await bob.stop();
  assert.deepEqual(await recoveredNotes(bob), ["before the copy", "after the copy", "after the return"]);
});
