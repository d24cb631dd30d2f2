// Test of repair with devices of the previous release.
//
// Each device costs much CPU time, so the steps share two users.

import assert from "node:assert/strict";
import { test } from "node:test";
import WebSocket from "ws";
import { AUTOMATIC } from "../../client/model/repetition.js";
import { timeText } from "../../client/model/row.js";
import { deliver } from "../../client/seal.js";
import { skip, start, until } from "../../client/tests/cluster.js";
import { becomes, eventually } from "../../tests/support/eventually.js";
import { RELEASES } from "../../tests/upgrades/recordings.js";
import { lacks } from "../../tests/upgrades/released-sources.js";
import { releasedLibrary } from "../../tests/walk/library.js";
import { storeCopies, takeErasures } from "../chat-rows.js";
import { Vault } from "../vault.js";
import { Device } from "./backup/devices.js";

const { commit } = RELEASES.at(-1);

/** Erased message of which no node knows any more. */
const ERASED = { conv: "u:friend", mid: timeText(1e12).padEnd(26, "0"), at: 1e12, n: 1, seq: 1, era: -1 };
const takeErasure = ({ chat, vault }) => takeErasures(chat, new Vault(vault), [ERASED]);
const storeErased = ({ chat }) => storeCopies(chat, [{ ...ERASED, from: "friend", kind: "text", body: "secret" }]);
const erasedText = async ({ chat }) => (await chat.messages.find(ERASED.conv, ERASED.mid)).body;

async function write(device, to, text) {
  await device.chat.talk(to.conv).send(text);
  return device.sees(to, text);
}

/** Replaces a device by one that `enter` starts, and waits for the answer of an author who has written in between. */
async function replace(lost, enter, author, group) {
  await lost.protect();
  await lost.stop();
  const text = `while ${lost.user} was away`;
  await write(author, group, text);
  const next = await enter(lost.user, lost.code);
  await next.encryption.recover({ code: lost.code });
  assert.equal((await next.reaches("saved", "failed", "locked")).state, "saved");
  await next.sees(group, text);
  return next;
}

/** Edits a message and sets a timer, and sends both again as the repeater does after their expiry. */
async function repeatChanges(author, to) {
  const { chat } = author;
  const [{ conv }, talk] = [to, chat.talk(to.conv)];
  const message = await write(author, to, "at seven");
  await talk.edit(message, "at eight");
  await talk.setTimer(3_600);
  const timer = await eventually(() => chat.messages.summary(conv).timer);
  const edits = await chat.messages.relations(conv, message.mid);
  const cid = AUTOMATIC + message.mid;
  const [sealed] = await deliver(chat, "repeating", { conv, edits, cid });
  await chat.call("POST /v1/messages", { to: conv, cid, ...sealed });
  await talk.sendTimer(timer);
  await write(author, to, "end");
}

test("devices of the previous release take part in repairs", { skip: skip || lacks(commit) }, async (t) => {
  const { openChat, openSeal } = (await releasedLibrary(commit))(globalThis);
  const cluster = await start(1, "", { url: "", shards: 1 });
  t.after(async () => {
    await Promise.all(Device.running.splice(0).map((device) => device.stop()));
    await cluster.stop();
  });
  const open = (url, user, options) =>
    openChat({ url, WebSocket, login: { user, password: "correct horse", register: true }, ...options });
  const current = (user, code) => new Device(cluster.urls[0], user, code).start();
  const older = (user, code) => Object.assign(new Device(cluster.urls[0], user, code), { open, openSeal }).start();
  let [ann, bob] = await Promise.all([current("ann"), current("bob")]);
  const group = await bob.chat.createGroup("Club", [ann.user]);

  await t.test("one gets an answer, and extends a backup with the chain's start and an erasure", async () => {
    await until(ann.encryption.keysSince, Boolean);
    await takeErasure(ann);
    await write(ann, ann, "saved");
    ann = await replace(ann, older, bob, group);
    assert.deepEqual(await ann.texts(ann), ["saved"]);
    await storeErased(ann);
    await write(ann, ann, "added");
    await ann.save();
    const { text } = await ann.inspect();
    for (const part of ['"chain-start ', `"erased":"${ERASED.mid}"`, '"added"']) assert.ok(text.includes(part), part);
    assert.equal(await erasedText(ann), undefined);
  });

  await t.test("one answers a recovered device", async () => {
    bob = await replace(bob, current, ann, group);
  });

  await t.test("one shows a repeated edit and timer once, and no notice about edits", async () => {
    for (const [to, from] of [
      [ann, bob],
      [group, group],
    ]) {
      const before = (await ann.messages(from)).length;
      await repeatChanges(bob, to);
      await ann.sees(from, "end");
      const shown = (await ann.messages(from)).slice(before).map(({ body, change }) => change?.change ?? body);
      assert.deepEqual(shown, ["at eight", "timer", "end"]);
    }
  });

  await t.test("one takes a transfer with the chain's start and an erasure", async () => {
    await until(bob.encryption.keysSince, Boolean);
    const laptop = await older("bob");
    await Promise.all([takeErasure(bob), storeErased(laptop)]);
    await until(bob.encryption.requests, (requests) => requests.length);
    await bob.encryption.approve(laptop.name, laptop.encryption.device.value.digits);
    await until(laptop.encryption.earlier, ({ state }) => state === "done");
    await laptop.sees(group, "while ann was away");
    await becomes(() => erasedText(laptop), undefined);
  });
});
