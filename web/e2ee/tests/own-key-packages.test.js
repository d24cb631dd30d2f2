// Tests of own key packages: a device publishes only packages of its present key.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { memoryStore } from "../../client/rookery.js";
import { eventually } from "../../tests/support/eventually.js";
import { createKeys } from "../device-chain.js";
import { Directory } from "../device-directory.js";
import { createPackage, readPackage } from "../mls.js";
import { OwnDevice } from "../own-device.js";
import { Vault } from "../vault.js";

/** @typedef {{ single: string[], last: string, long: string }} Upload */

/** @param {Upload} [upload] */
const packagesIn = (upload) => (upload ? [...upload.single, upload.last, upload.long] : []);

/** Returns the signature keys in an upload. @param {Upload} [upload] */
async function signersIn(upload) {
  const packages = await Promise.all(packagesIn(upload).map((text) => readPackage(text, Date.now())));
  return [...new Set(packages.map(({ key }) => key))];
}

/** Starts the first device of a user, with a node that keeps its chain and its uploads. @param {import("node:test").TestContext} t */
async function start(t) {
  const node = { entries: /** @type {string[]} */ ([]), uploads: /** @type {Upload[]} */ ([]) };
  /** @type {Record<string, (given: any) => unknown>} */
  const answers = {
    "GET /v1/devices": () => ({ devices: [{ device: "laptop" }] }),
    "POST /v1/devices": ({ entry }) => node.entries.push(entry),
    "GET /v1/users/{user}/devices": () => ({ entries: [...node.entries] }),
    "PUT /v1/devices/{device}/keys": (upload) => node.uploads.push(upload),
    "GET /v1/devices/{device}/keys": () => {
      const { single = [], last, long } = node.uploads.at(-1) ?? {};
      const digests = packagesIn(node.uploads.at(-1)).map((text) =>
        createHash("sha256").update(text, "base64").digest("hex"),
      );
      return { single: single.length, last: !!last, long: !!long, digests, server_time_ms: Date.now() };
    },
  };
  const vault = new Vault(memoryStore());
  const call = /** @type {any} */ (
    async (/** @type {string} */ name, /** @type {any} */ given) => answers[name](given)
  );
  const device = new OwnDevice("ann", "laptop", vault, new Directory(vault, call));
  t.after(() => device.stop());
  await eventually(() => device.state.value.state === "active");
  await device.look();
  return { node, vault, device };
}

test("a refill that overlaps a change of the device's key stores and uploads nothing", async (t) => {
  const { node, vault, device } = await start(t);
  node.uploads.length = 0;
  const before = (await vault.all("packages")).length;
  // The key changes after the refill has read the stored packages.
  const all = vault.all.bind(vault);
  const read = t.mock.method(vault, "all", async (/** @type {string} */ table) => {
    read.mock.restore();
    const rows = await all(table);
    const { keys } = device;
    await device.renewKeys();
    // Another tab learns of the new key later.
    device.keys = keys;
    return rows;
  });
  await device.supply.refill();
  assert.deepEqual([node.uploads.length, (await vault.all("packages")).length], [0, before]);
});

test("a device whose key is not in the chain uploads no packages", async (t) => {
  const { node, device } = await start(t);
  await device.renewKeys();
  await device.supply.refill();
  assert.equal(node.uploads.length, 1);
});

test("concurrent refills cause one upload", async (t) => {
  const { node, device } = await start(t);
  node.uploads[0].single.length = 0;
  await Promise.all([1, 2, 3].map(() => device.supply.refill()));
  assert.equal(node.uploads.length, 2);
});

for (const field of /** @type {const} */ (["single", "last", "long"]))
  test(`a published package of an earlier key is replaced: ${field}`, async (t) => {
    const { node, vault, device } = await start(t);
    const isLong = field === "long";
    const own = await createPackage(device.id, await createKeys(), Date.now(), isLong);
    const row = { ...own, isLast: field !== "single", isLong, since: Date.now() };
    await vault.write([{ table: "packages", key: row.ref, row }]);
    if (field === "single") node.uploads[0].single[0] = row.value;
    else node.uploads[0][field] = row.value;
    await device.look();
    assert.deepEqual(await signersIn(node.uploads.at(-1)), [device.keys.publicKey]);
    await device.look();
    assert.equal(node.uploads.length, 2, "packages of the present key stay");
  });
