// Key handover: gives a new device the key of the backup before its approval. Pure rules: no storage and no network.
//
// A device without approval is in no MLS group. So its request offers a key of its own, signed by the key that the digits cover.
// A handover needs no signature: a wrong key opens no head.

import { isSigned, sign } from "../device-chain.js";
import { fromBase64, toBase64, utf8 } from "../encoding.js";
import { hpkeOpen, hpkeSeal } from "../mls.js";
import { deriveSpare } from "../recovery/spare-key.js";

/** @import { Keys } from "../device-chain.js" */
/** @typedef {{ user: string, device: string, keys: Keys }} Receiver */

const CONTEXT = "rookery handover 1\n";
const OFFER = /^(rookery handover 1\nopen x25519:(\S{44})\n)sign \S+ (\S{88})\n$/;

/** The pair follows from the keys of the device, so each request has the same offer. @param {Receiver} receiver */
const pairOf = async ({ user, keys }) => (await deriveSpare(user, utf8(CONTEXT + keys.privateKey))).open;

/** Returns the offer for the request of a device. @param {Receiver} receiver */
export async function offerOf(receiver) {
  const { publicKey } = await pairOf(receiver);
  return sign(`${CONTEXT}open x25519:${toBase64(publicKey)}\n`, receiver.device, receiver.keys);
}

/**
 * Encrypts a backup key for a waiting device. Undefined if its request has no valid offer.
 *
 * @param {string} backupKey @param {{ key: string, offer?: string }} request
 */
export async function sealKey(backupKey, { key, offer }) {
  const [, signed, open, signature] = OFFER.exec(`${offer}`) ?? [];
  // Damaged Base64 counts as a wrong signature.
  if (!signed || !(await isSigned(key, signature, signed).catch(() => false))) return;
  return toBase64(await hpkeSeal(fromBase64(open), fromBase64(backupKey), utf8(CONTEXT)));
}

/** Reverses `sealKey`. Undefined if the key is for another device. @param {string} sealed @param {Receiver} receiver */
export async function openKey(sealed, receiver) {
  try {
    return toBase64(await hpkeOpen((await pairOf(receiver)).privateKey, fromBase64(sealed), utf8(CONTEXT)));
  } catch {
    // All devices of the user get each handover.
    return undefined;
  }
}
