// Records key packages in `tests/e2ee`, which the client in Rust must judge like the one in JavaScript.

import { writeFile } from "node:fs/promises";
import { createKeys, nextEntry, sign } from "../e2ee/device-chain.js";
import { FLAWS, decoded, packageWith } from "../e2ee/tests/bad-packages.js";

/** @import { Flaw } from "../e2ee/tests/bad-packages.js" */

/** End of all lifetimes, in seconds. It is far ahead, because openmls reads the clock of the system. */
const END = Date.UTC(2100, 0) / 1_000;

/** Returns the chain of a user with one device, and a function that makes its packages. @param {string} user */
async function enrol(user) {
  const keys = await createKeys();
  const chain = [await sign(await nextEntry(user, [], { add: "phone", key: keys.publicKey }), "phone", keys)];
  const make = (/** @type {Flaw} */ flaw = () => {}) =>
    packageWith(`${user}/phone`, keys, (value) => {
      value.leafNode.lifetime = { notBefore: 0n, notAfter: BigInt(END) };
      return flaw(value, keys);
    });
  return { chain, make };
}

const [bob, eve] = await Promise.all(["bob", "eve"].map(enrol));
const last = await bob.make();
const { initKey, leafNode } = decoded(last);
/** @type {Record<string, Flaw>} */
const flaws = {
  ...FLAWS,
  "the init key of bob": (value) => (value.initKey = initKey),
  "the leaf key of bob": (value) => (value.leafNode.hpkePublicKey = leafNode.hpkePublicKey),
  "the leaf key of bob as init key": (value) => (value.initKey = leafNode.hpkePublicKey),
};
const refused = await Promise.all(Object.entries(flaws).map(async ([name, flaw]) => [name, await eve.make(flaw)]));
const record = {
  at: (END - 86_400) * 1_000,
  chains: { bob: bob.chain, eve: eve.chain },
  last,
  long: await bob.make(),
  good: await eve.make(),
  refused: Object.fromEntries(refused),
};
await writeFile(
  new URL("../../tests/e2ee/packages/flaws.json", import.meta.url),
  `${JSON.stringify(record, undefined, 1)}\n`,
);
