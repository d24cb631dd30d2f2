// Tests of the exchange of nicknames between the devices of a user, with a real node.

import assert from "node:assert/strict";
import { after, afterEach, before, test } from "node:test";
import { skip, start, until } from "../../client/tests/cluster.js";
import { filesWith } from "../../tests/support/disk-search.js";
import { Device } from "./backup/devices.js";

let cluster;
let users = 0;

before(async () => {
  if (!skip) cluster = await start(1, "", { url: "" });
});
afterEach(() => Promise.all(Device.running.splice(0).map((device) => device.stop())));
after(() => cluster?.stop());

const join = () => new Device(cluster.urls[0], `user${++users}`).start();
const shows = ({ chat }, user, name) => until(chat.person(user), ({ nickname }) => nickname === name);

async function approve(first, next) {
  await until(first.encryption.requests, (requests) => requests.length);
  await first.encryption.approve(next.name, next.encryption.device.value.digits);
  await until(next.encryption.earlier, ({ state }) => state === "done");
  return next;
}

test("a nickname reaches added and recovered devices, and no node reads it", { skip }, async () => {
  const phone = await (await join()).protect();
  await phone.chat.setNickname("bob", "  Uncle\nRobert ");
  await phone.chat.setNickname("cy", "Cousin Cyrus");
  const laptop = await phone.another();
  await laptop.chat.setNickname("dee", "Before the approval");
  await approve(phone, laptop);
  await shows(phone, "dee", "Before the approval");
  await shows(laptop, "bob", "Uncle Robert");
  await phone.save();
  await laptop.chat.setNickname("cy", "");
  await shows(phone, "cy", undefined);
  await phone.save();
  await Promise.all([phone.stop(), laptop.stop()]);

  const recovered = await phone.recovered();
  const names = ["bob", "cy", "dee"].map((user) => recovered.chat.person(user).value.nickname);
  assert.deepEqual(names, ["Uncle Robert", undefined, "Before the approval"]);
  for (const name of ["Uncle Robert", "Cousin Cyrus"]) assert.equal(await filesWith(cluster.data, name), 0);
});

test("neither clear text nor another user sets a nickname", { skip }, async () => {
  const [ann, eve] = await Promise.all([join(), join()]);
  const body = JSON.stringify([{ user: eve.user, name: "Mum", at: Date.now() }]);
  for (const content of [
    { kind: ".nicknames", body },
    { kind: ".welcome", body: `.nicknames ${body}` },
  ])
    await ann.chat.call("POST /v1/messages", { to: ann.conv, cid: content.kind.slice(1), ...content });
  await eve.chat.talk(ann.conv).send({ kind: ".nicknames", body });
  await eve.chat.talk(ann.conv).send("done");
  await ann.sees(eve, "done");
  assert.equal(ann.chat.person(eve.user).value.nickname, undefined);
});

test("a device takes the names that version 0.5.0 has decrypted and hidden", { skip }, async () => {
  const phone = await join();
  const laptop = await approve(phone, await phone.another());
  await phone.chat.setNickname("bob", "Dad");
  await shows(laptop, "bob", "Dad");
  await Promise.all([phone.stop(), laptop.stop()]);
  await laptop.store.write([{ table: "nicknames", key: "bob" }]);
  await laptop.vault.write([{ table: "self", key: "nicknames" }]);

  const upgraded = Object.assign(new Device(phone.url, phone.user), { store: laptop.store, vault: laptop.vault });
  await shows(await upgraded.start(), "bob", "Dad");
});
