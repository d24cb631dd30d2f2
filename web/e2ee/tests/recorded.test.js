// Recorded streams: conversations and device chains that all clients must read alike.

import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { test } from "node:test";
import { memoryStore } from "../../client/rookery.js";
import { devicesOf, digitsOf, safetyNumber } from "../device-chain.js";
import { hashOf, toBase64 } from "../encoding.js";
import { refOf } from "../mls.js";
import { Vault } from "../vault.js";
import { Device, Node } from "./simulated-devices.js";

const folder = new URL("../../../tests/e2ee/", import.meta.url);
/** @param {string} name */
const read = (name) => JSON.parse(readFileSync(new URL(name, folder), "utf8"));
/** Start of an Ed25519 key in PKCS #8. */
const PKCS8 = Buffer.from("302e020100300506032b657004220420", "hex");

for (const name of readdirSync(folder)) {
  if (!name.endsWith(".json") || /^(chains|backup)/.test(name)) continue;
  test(`the recorded stream ${name} has the expected contents`, async (t) => {
    const { chains, reader, files = {}, messages } = read(name);
    const node = await new Node().start();
    t.after(() => node.stop());
    for (const [user, chain] of Object.entries(chains)) node.chains.set(user, chain);
    for (const [id, bytes] of Object.entries(files)) node.files.set(id, Buffer.from(bytes, "base64"));
    const store = memoryStore();
    const { user, device, signature_key: key, public_key: publicKey } = reader;
    const privateKey = toBase64(Buffer.concat([PKCS8, Buffer.from(key, "base64")]));
    const packages = await Promise.all(
      reader.packages.map(async (/** @type {any} */ entry) => {
        const { package: value, init_key: init, encryption_key: leaf, last_resort: isLast } = entry;
        const row = { ref: await refOf(value), value, init, leaf, isLast, since: Date.now(), until: Infinity };
        return { table: "packages", key: row.ref, row };
      }),
    );
    await new Vault(store).write([{ table: "self", key: "keys", row: { device, publicKey, privateKey } }, ...packages]);
    const opened = await new Device(node, user, device, store).is("active");
    t.after(() => opened.stop());
    for (const { content, ...message } of messages) {
      const result = await opened.seal.open(message).catch(() => null);
      // The record of the recipients belongs to this device, and not to the stream.
      delete result?.audience;
      const isInternal = /^\.(welcome|missing|earlier)$/.test(content?.kind);
      assert.deepEqual(result, isInternal ? undefined : content, message.mid);
      const { kind, body } = isInternal
        ? await new Vault(store).get("contents", await hashOf(message.body))
        : (content ?? {});
      assert.equal(kind, content?.kind);
      // No device keeps the texts in an answer.
      if (kind !== ".earlier") assert.equal(body, content?.body);
    }
  });
}

test("recorded device chains are accepted or refused, and give the same digits", async () => {
  const { user, chain, devices, refused, digits, safety } = read("chains.json");
  assert.deepEqual(Object.fromEntries((await devicesOf(user, chain)).active), devices);
  for (const { reason, chain: forged } of refused) await assert.rejects(devicesOf(user, forged), /forged/, reason);
  assert.equal(await digitsOf(user, digits.device, digits.key), digits.digits);
  const users = Object.entries(safety.users).map(([name, first]) => ({ user: name, first }));
  assert.equal(await safetyNumber(users), safety.number);
});
