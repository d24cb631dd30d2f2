// Public accounts: their password is published, so their devices need no approval. Pure rules: no storage and no network.
//
// The chain of such an account begins with the *shared device*. Everybody knows its private key, so each visitor can sign
// in its name. All entries follow the usual rules: other clients need no exception, and other chains have none.

import { isSpare, nextEntry, sign } from "./device-chain.js";

/** @import { Keys } from "./device-chain.js" */
/** @import { Devices } from "./device-directory.js" */

const SHARED_DEVICE = "all-visitors";
/** The Ed25519 keys whose secret is 32 zeros. @type {Keys} */
const SHARED_KEYS = {
  publicKey: "O2onvM62pC1io6jQKm8Nc2UyFXcd4kOmOsBIoYtZ2ik=",
  privateKey: `MC4CAQAwBQYDK2VwBCIEI${"A".repeat(43)}`,
};
/** Limits of the nodes: active devices and entries of a chain. */
export const DEVICES_MAX = 8;
const ENTRIES_MAX = 256;

/** Whether a key is the one of the shared device, which reads and writes no messages. @param {string | undefined} key */
export const isShared = (key) => key === SHARED_KEYS.publicKey;

/** Whether a chain lets visitors add their devices. @param {Devices} [own] */
export const admitsVisitors = (own) => isShared(own?.active.get(SHARED_DEVICE));

/** Returns the number of active devices without the shared one and without spare keys. @param {Devices} [own] */
export const countDevices = (own) =>
  [...(own?.active ?? [])].filter(([device, key]) => !isShared(key) && !isSpare(device)).length;

/**
 * Returns the next entry on the way of a visitor's device into the chain, and the device that loses its place by it.
 *
 * @param {string} user @param {Devices | undefined} own @param {string} device @param {Keys} keys
 * @returns {Promise<{ entry: string, displaced?: string }>}
 */
export async function visitorEntry(user, own, device, keys) {
  const approve = (/** @type {string} */ text) => sign(text, SHARED_DEVICE, SHARED_KEYS);
  // The shared device never joins a chain: the chain of a real account stays closed.
  if (!own || !admitsVisitors(own) || own.chain.length >= ENTRIES_MAX) {
    return {
      entry: await approve(
        await nextEntry(user, own?.chain ?? [], { add: SHARED_DEVICE, key: SHARED_KEYS.publicKey }, true),
      ),
    };
  }
  // This browser has lost its earlier keys.
  if (own.active.has(device)) return { entry: await approve(await nextEntry(user, own.chain, { remove: device })) };
  if (own.active.size >= DEVICES_MAX) {
    const [displaced] = [...own.active.keys()].filter((name) => name !== SHARED_DEVICE);
    return { entry: await approve(await nextEntry(user, own.chain, { remove: displaced })), displaced };
  }
  return {
    entry: await approve(
      await sign(await nextEntry(user, own.chain, { add: device, key: keys.publicKey }), device, keys),
    ),
  };
}
