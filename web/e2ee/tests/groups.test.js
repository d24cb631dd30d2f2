// Tests of large MLS groups, without a store and nodes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createGroup } from "ts-mls/clientState.js";
import { createCommit } from "ts-mls/createCommit.js";
import { getCiphersuiteFromName } from "ts-mls/crypto/ciphersuite.js";
import { getCiphersuiteImpl } from "ts-mls/crypto/getCiphersuiteImpl.js";
import { generateKeyPackage } from "ts-mls/keyPackage.js";
import { createKeys } from "../device-chain.js";
import { textOf, utf8 } from "../encoding.js";
import { create, createPackage, decrypt, encrypt, joinGroup, readBody, readPackage, refsOf } from "../mls.js";

/** @import { Keys } from "../device-chain.js" */
/** @import { OwnPackage } from "../mls.js" */
/** Device with one key package. @typedef {{ id: string, keys: Keys, own: OwnPackage }} Device */

/** Devices of a group whose tree has several levels, and blank leaves. `tools/group-speed.js` tries the largest group. */
const DEVICES = 40;

/** @param {number} count @param {string} [prefix] @returns {Promise<Device[]>} */
const devices = (count, prefix = "user") =>
  Promise.all(
    Array.from({ length: count }, async (_, i) => {
      const [id, keys] = [`${prefix}-${i}/phone`, await createKeys()];
      return { id, keys, own: await createPackage(id, keys, Date.now()) };
    }),
  );

/** Creates a group, and encrypts a text in it. @param {Device} creator @param {Device[]} others @param {string} text */
async function write(creator, others, text) {
  const packages = await Promise.all(others.map(({ own }) => readPackage(own.value, Date.now())));
  const { group, senders, welcome } = await create(
    "g:club/1/0011223344556677",
    creator.id,
    creator.keys,
    packages,
    Date.now(),
  );
  assert.equal(senders.length, others.length + 1);
  const { message } = await encrypt(group, senders[0], creator.keys, utf8(text));
  return readBody(`${welcome} ${message}`);
}

/** Joins a group with its first message, and decrypts it. @param {Device} device @param {Awaited<ReturnType<typeof write>>} body */
async function read({ own, keys }, { welcome, message }) {
  assert.ok(welcome);
  const { group, senders } = await joinGroup(welcome, own, keys);
  const { sender, content } = await decrypt(group, message, async (leaf) => senders[leaf]);
  return `${sender.id}: ${textOf(content)}`;
}

test(`a group of ${DEVICES} devices reads a message, and after a change the removed device does not`, async () => {
  const [ann, ...others] = await devices(DEVICES);
  const first = await write(ann, others, "hello");
  assert.equal(await read(others[DEVICES - 2], first), "user-0/phone: hello");
  const [removed, ...rest] = others;
  const [added] = await devices(1, "new");
  const second = await write(ann, [...rest.slice(-30), added], "good bye");
  assert.equal(await read(added, second), "user-0/phone: good bye");
  assert.ok(second.welcome && !refsOf(second.welcome).includes(removed.own.ref));
  await assert.rejects(read(removed, second), /No matching secret/);
  await assert.rejects(read(added, first), /No matching secret/);
});

test("a group whose tree has parent nodes is refused", async () => {
  const cipherSuite = await getCiphersuiteImpl(getCiphersuiteFromName("MLS_128_DHKEMX25519_AES128GCM_SHA256_Ed25519"));
  const [bob, eve] = await devices(2);
  const { publicPackage, privatePackage } = await generateKeyPackage(
    { credentialType: "basic", identity: utf8("ann/phone") },
    { versions: ["mls10"], ciphersuites: [cipherSuite.name], extensions: [], proposals: [], credentials: ["basic"] },
    { notBefore: 0n, notAfter: 2n ** 40n },
    [],
    cipherSuite,
  );
  /** @param {import("ts-mls").ClientState} state @param {Device} [device] */
  const commit = async (state, device) =>
    createCommit(
      { state, cipherSuite },
      {
        ratchetTreeExtension: true,
        extraProposals: device
          ? [{ proposalType: "add", add: { keyPackage: (await readPackage(device.own.value, Date.now())).value } }]
          : [],
      },
    );
  const alone = await createGroup(utf8("g:club/1/0011223344556677"), publicPackage, privatePackage, [], cipherSuite);
  const both = await commit(alone, bob);
  // A commit without a new device renews the path from its leaf to the root.
  const renewed = await commit(both.newState);
  const { welcome } = await commit(renewed.newState, eve);
  assert.ok(welcome && both.welcome);
  await joinGroup(both.welcome, bob.own, bob.keys);
  await assert.rejects(joinGroup(welcome, eve.own, eve.keys), /unknown form/);
});
