// Tests of gaps across a renewal, on a node that drops each message as soon as all devices have it.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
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

test("after a renewal, the complete backup of a lost device leaves no gap", { skip }, async () => {
  const ann = await (await new Device(cluster.urls[0], "ann").start()).protect();
  await note(ann, "saved");
  await ann.save();
  await ann.stop();
  await cluster.command("renew", "--yes");
  assert.deepEqual(await recoveredNotes(ann), ["saved"]);
});
