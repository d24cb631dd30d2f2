// Tests of spare keys in the library, with a real node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { skip, until } from "../../client/tests/cluster.js";
import { createKeys, nextEntry, sign } from "../device-chain.js";
import { seedOf } from "../recovery/spare-code.js";
import { deriveSpare, recordOf } from "../recovery/spare-key.js";
import { codeLogin, createCode } from "../seal.js";
import { enrol } from "./simulated-devices.js";
import { cluster, enter, enterWithCode } from "./spare-devices.js";

const signInByCode = async (user, code) => (await codeLogin(cluster.urls, user, code)).issue({ device: "guest" });

test("after the last logout, a code continues the chain, and contacts see no change", { skip }, async () => {
  const [ann, old] = await Promise.all([enter("ann"), enterWithCode("bob")]);
  await ann.chat.talk("u:bob").send("Before");
  await ann.encryption.verify("bob");
  const contact = await ann.encryption.contact("bob");
  assert.deepEqual(contact.devices, [old.device]);
  await old.chat.signOut({ evenUnsent: true });

  const bob = await enter("bob", { code: old.code });
  assert.equal(bob.encryption.device.value.state, "waiting");
  await assert.rejects(bob.encryption.recover({ code: await createCode() }), { reasonCode: "seal_spare_unknown" });
  await bob.encryption.recover({ code: old.code.toLowerCase() });
  await bob.chat.talk("u:ann").send("After");
  await until(ann.chat.talk("u:bob").messages, (messages) => messages.at(-1)?.body === "After");
  const { number, verified } = await ann.encryption.contact("bob");
  assert.deepEqual([number, verified], [contact.number, true]);
  assert.deepEqual(bob.encryption.spares.value.notices, []);
});

test("other devices show each use and change, and a removed code is refused", { skip }, async () => {
  const { encryption, chat, code, name } = await enterWithCode("cleo");
  const notices = async (count) => (await until(encryption.spares, (state) => state.notices.length === count)).notices;
  await chat.logoutOthers();
  await encryption.checkSpares();
  await signInByCode("cleo", code);
  await encryption.checkSpares();
  assert.deepEqual(await notices(1), [{ event: "used", name, device: "guest" }]);
  await encryption.dismissSpareNotices();

  const { encryption: other, device } = await enter("cleo", { code });
  await other.recover({ code });
  const added = await other.addSpare({ prf: new Uint8Array(32) });
  await other.remove(name);
  assert.deepEqual(await notices(3), [
    { event: "used", name, device },
    { event: "added", name: added, device },
    { event: "removed", name, device },
  ]);
  await assert.rejects(signInByCode("cleo", code), { code: "unauthenticated" });
  await assert.rejects(other.recover({ code }), { reasonCode: "seal_spare_removed" });
  await assert.rejects(other.addSpare({ code }), { reasonCode: "seal_spare_removed" });
});

test("a fifth spare key is refused, and a repeated one changes nothing", { skip }, async () => {
  const { encryption, code, name } = await enterWithCode("dora");
  await Promise.all([1, 2, 3].map(async () => encryption.addSpare({ code: await createCode() })));
  assert.equal(await encryption.addSpare({ code }), name);
  await assert.rejects(encryption.addSpare({ code: await createCode() }), { reasonCode: "seal_too_many_spares" });
  assert.equal(encryption.spares.value.canAdd, false);
});

test("no backup is written for a swapped key, and no device joins an invented chain", { skip }, async () => {
  const { code, name, chain, encryption: first } = await enterWithCode("emil");
  await first.backUp();
  const foreign = await deriveSpare("emil", await seedOf(await createCode()));
  const record = await recordOf("emil", "code", { ...foreign, name });
  const calls = [];
  const { encryption } = await enter("emil", {
    lie(call, answer) {
      calls.push(call);
      return call === "GET /v1/spares" ? { ...answer, spares: [{ ...answer.spares[0], record }] } : answer;
    },
  });
  await encryption.recover({ code });
  assert.deepEqual(encryption.spares.value.list, [{ name, kind: undefined, addedAt: undefined }]);
  await assert.rejects(encryption.backUp(), { reasonCode: "backup_no_spare" });
  assert.equal(calls.includes("PUT /v1/backup"), false);

  const real = await chain();
  const { chain: invented } = await enrol("emil", 1);
  const serve = (entries) => (call, answer) =>
    ({ "GET /v1/users/{user}/devices": { entries }, "GET /v1/devices": { devices: [{ device: "device-0" }] } })[call] ??
    answer;
  const without = await enter("emil", { lie: serve(invented) });
  await assert.rejects(without.encryption.recover({ code }), { reasonCode: "seal_spare_unknown" });
  const copied = await enter("emil", { lie: serve([...invented, real[1]]) });
  await assert.rejects(copied.encryption.recover({ code }), /forged/);
  assert.deepEqual(await chain(), real);
});

test("a code makes room in a chain with eight lost devices", { skip }, async () => {
  const { code, chat, chain } = await enterWithCode("finn");
  const spare = await deriveSpare("finn", await seedOf(code));
  for (let i = 0; i < 7; i++) {
    const [add, keys] = [`lost-${i}`, await createKeys()];
    const entry = await sign(await nextEntry("finn", await chain(), { add, key: keys.publicKey }), add, keys);
    await chat.call("POST /v1/devices", { entry: await sign(entry, spare.name, spare.keys) });
  }
  const { encryption } = await enter("finn", { code });
  await encryption.recover({ code });
  assert.equal(encryption.device.value.state, "active");
  assert.match((await chain())[9], /remove lost-0/);
});
