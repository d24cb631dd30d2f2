// Bad key packages: signed by their device, but of no use in a group.

import { createHash } from "node:crypto";
import { getCiphersuiteFromName } from "ts-mls/crypto/ciphersuite.js";
import { getCiphersuiteImpl } from "ts-mls/crypto/getCiphersuiteImpl.js";
import { decodeKeyPackage, encodeKeyPackage, signKeyPackage } from "ts-mls/keyPackage.js";
import { signLeafNodeKeyPackage } from "ts-mls/leafNode.js";
import { fromBase64, numberOf, toBase64 } from "../encoding.js";
import { createPackage } from "../mls.js";

/** @import { KeyPackage } from "ts-mls" */
/** @import { Keys } from "../device-chain.js" */
/** @typedef {(value: KeyPackage, keys: Keys) => unknown} Flaw */

const { signature: signer } = await getCiphersuiteImpl(
  getCiphersuiteFromName("MLS_128_DHKEMX25519_AES128GCM_SHA256_Ed25519"),
);
/** Order of the base point of Ed25519. */
const ORDER = 2n ** 252n + 27742317777372353535851937790883648493n;

/** @param {string} text */
export const decoded = (text) => /** @type {KeyPackage} */ (decodeKeyPackage(fromBase64(text), 0)?.[0]);

/** Signs with the neutral point as R. The signature fulfils its equation. @param {Keys} keys @param {Uint8Array} message */
function weakSignature({ privateKey, publicKey }, message) {
  const hash = (/** @type {Uint8Array[]} */ ...parts) => createHash("sha512").update(Buffer.concat(parts)).digest();
  const bytes = (/** @type {bigint} */ n) => Buffer.from(n.toString(16).padStart(64, "0"), "hex").reverse();
  const secret = (numberOf(hash(fromBase64(privateKey).subarray(-32)).reverse()) & (2n ** 254n - 8n)) | (2n ** 254n);
  const challenge = numberOf(hash(bytes(1n), fromBase64(publicKey), message).reverse());
  return Buffer.concat([bytes(1n), bytes((challenge * secret) % ORDER)]);
}

/** @type {Record<string, Flaw>} */
export const FLAWS = {
  "a wrong signature of the leaf": ({ leafNode }) => (leafNode.signature = leafNode.signature.toReversed()),
  "a signature that only some libraries accept": async (value, keys) => {
    value.leafNode = await signLeafNodeKeyPackage(value.leafNode, new Uint8Array(), {
      ...signer,
      sign: async (_, message) => weakSignature(keys, message),
    });
  },
  "an init key of small order": (value) => (value.initKey = new Uint8Array(32)),
  "a short init key": (value) => (value.initKey = value.initKey.slice(1)),
  "an empty leaf key": ({ leafNode }) => (leafNode.hpkePublicKey = new Uint8Array()),
  "one key for both uses": (value) => (value.initKey = value.leafNode.hpkePublicKey),
  "another ciphersuite": (value) => (value.cipherSuite = "MLS_128_DHKEMX25519_CHACHA20POLY1305_SHA256_Ed25519"),
  "no supported credential": ({ leafNode }) => (leafNode.capabilities.credentials = []),
  "no supported ciphersuite": ({ leafNode }) => (leafNode.capabilities.ciphersuites = []),
  "no supported version": ({ leafNode }) => (leafNode.capabilities.versions = []),
  "an unknown version": ({ leafNode }) => leafNode.capabilities.versions.push(/** @type {any} */ ("other")),
  "an unlisted extension": ({ leafNode }) =>
    leafNode.extensions.push({ extensionType: 0xf000, extensionData: new Uint8Array() }),
  "a damaged extension": ({ leafNode }) =>
    leafNode.extensions.push({ extensionType: "ratchet_tree", extensionData: new Uint8Array([9]) }),
  "an inflated leaf": ({ leafNode }) => (leafNode.capabilities.proposals = Array(400).fill(0xf000)),
};

/** Creates a package, changes it, and signs it again. @param {string} id @param {Keys} keys @param {Flaw} flaw */
export async function packageWith(id, keys, flaw) {
  const value = decoded((await createPackage(id, keys, Date.now())).value);
  const [key, { signature }] = [fromBase64(keys.privateKey), value.leafNode];
  await flaw(value, keys);
  if (value.leafNode.signature === signature)
    value.leafNode = await signLeafNodeKeyPackage(value.leafNode, key, signer);
  return toBase64(encodeKeyPackage(await signKeyPackage(value, key, signer)));
}
