// World of the situations: one node, and devices of both libraries, each behind a relay that can lie.

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { skip, start } from "../../client/tests/cluster.js";
import { becomes, eventually } from "../support/eventually.js";
import { RustDevice, WebDevice, noRustDevice } from "./devices.js";
import { Relay } from "./relay.js";

let [cluster, folder, count] = [undefined, "", 0];
before(async () => {
  if (skip) return;
  [cluster, folder] = await Promise.all([start(1), mkdtemp(join(tmpdir(), "rookery-trust-"))]);
});
after(async () => {
  await cluster?.stop();
  if (folder) await rm(folder, { recursive: true });
});

/** Returns functions that start devices. All stop with the test. */
function world(t) {
  const begin = async (Device, user, lies) => {
    const relay = await Object.assign(new Relay(cluster.urls[0]), lies).start();
    const device = new Device(relay, user, `device-${count++}`, folder);
    t.after(() => device.stop().finally(() => relay.stop()));
    return { device, digits: await device.start() };
  };
  return {
    people: (...Devices) => Promise.all(Devices.map(async (Device) => (await begin(Device, `user${count++}`)).device)),
    /** Adds a device that `old` approves. */
    async another(Device, old, lies) {
      const { device, digits } = await begin(Device, old.user, lies);
      await old.approve(device.name, digits);
      await eventually(() => device.isActive());
      return device;
    },
    /** Adds a device that begins a new chain. */
    async startOver({ user }) {
      const { device } = await begin(WebDevice, user);
      await device.keys.beginAnew();
      await eventually(() => device.isActive() && uploads(device));
      return device;
    },
  };
}

export const damaged = (base64) => base64.replace(/.{8}(?=.{8}$)/, "AAAAAAAA");
export const arrival = (device, conv, mid) => eventually(() => device.message(conv, mid));
export const reads = (device, conv, mid, text) => becomes(() => device.message(conv, mid)?.body, text);
export const uploads = ({ relay }) => relay.calls.filter((call) => /^PUT \/v1\/devices\/.+\/keys$/.test(call)).length;
export const createGroup = async (admin, ...members) =>
  (
    await admin.chat.createGroup(
      "Family",
      members.map(({ user }) => user),
    )
  ).conv;

/** Sends an encrypted message that `keys.close` has returned. */
export const post = (device, to, sealed) =>
  device.chat.call("POST /v1/messages", { to, cid: `post-${count++}`, ...sealed });

/** Encrypts and sends any content, past the checks of the sending library. Returns the id of the message. */
export const forge = async (device, conv, kind, body, outer) =>
  (await post(device, conv, { ...(await device.keys.close(conv, { kind, body })), ...outer })).mid;

/** Asks an author for messages. Returns a function with the texts of all answers so far. */
export async function ask(device, author, question) {
  const body = JSON.stringify(question);
  await post(device, author.conv, await device.keys.close(author.conv, { kind: ".missing", body }));
  return () => {
    assert.doesNotMatch(device.answers().join(), /audience/);
    const messages = device.answers().flatMap((answer) => JSON.parse(answer).messages);
    return [...new Set(messages.map((message) => message.body))];
  };
}

/** Runs each situation against both libraries. It gets the world, the class of the devices under test, and that of the other library. */
export function testBothLibraries(situations) {
  for (const [library, Own, Other] of [
    ["JavaScript", WebDevice, RustDevice],
    ["Rust", RustDevice, WebDevice],
  ])
    describe(library, { skip: skip || noRustDevice, concurrency: 4 }, () => {
      for (const [name, run] of Object.entries(situations)) test(name, (t) => run(world(t), Own, Other));
    });
}
