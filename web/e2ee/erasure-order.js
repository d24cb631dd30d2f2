// Erasure order: the signed text by which one approved device tells another to delete its messages and keys.

import { isSigned, isSpare, sign } from "./device-chain.js";

/** @import { Directory } from "./device-directory.js" */
/** @import { OwnDevice } from "./own-device.js" */

/** @param {string} user @param {string} device @param {string} key */
const signedPart = (user, device, key) => `rookery erase 1\nuser ${user}\ndevice ${device} ed25519:${key}\n`;

/** Returns the order for another device, if both are approved. @param {OwnDevice} own @param {Directory} directory @param {string} device */
export async function signOrder(own, directory, device) {
  if (!own.keys || device === own.device) return undefined;
  const chain = await directory.devices(own.user, 0);
  const key = own.isIn(chain) && chain?.active.get(device);
  return key ? sign(signedPart(own.user, device, key), own.device, own.keys) : undefined;
}

/** Whether another approved device has signed an order for this one. @param {OwnDevice} own @param {Directory} directory */
export async function isOrdered(own, directory, order = "") {
  const chain = await directory.known(own.user);
  const signed = signedPart(own.user, own.device, own.keys.publicKey);
  const [, signer = "", signature] = /^sign (\S+) (\S+)\n$/.exec(order.slice(signed.length)) ?? [];
  const key = own.isIn(chain) && signer !== own.device && !isSpare(signer) && chain?.active.get(signer);
  return !!key && isSigned(key, signature, signed);
}
