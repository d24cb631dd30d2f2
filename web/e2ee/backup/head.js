// Head of a backup: the signed text that leads to all of its files. Pure rules: no storage and no network.
//
//     rookery backup 1
//     user bob
//     n 41
//     at 1767225660000
//     chain HEX                    SHA-256 of the newest entry of the device chain
//     for .spare-5f0c21aa BASE64   backup key, by HPKE; one line for each spare key
//     index BASE64                 root, by AES-GCM with the backup key
//     list ID
//     sign phone BASE64

import { devicesOf, isSigned, isSpare, readEntry, sign } from "../device-chain.js";
import { fromBase64, hashOf, random, textOf, toBase64, utf8 } from "../encoding.js";
import { SealError } from "../error.js";
import { hpkeOpen, hpkeSeal } from "../mls.js";

/** @import { Keys } from "../device-chain.js" */
/** @import { SpareRecord, SpareSecret } from "../recovery/spare-key.js" */
/** @import { Root } from "./layout.js" */
/** @typedef {Awaited<ReturnType<typeof checkHead>>} Head */

const HEAD =
  /^((rookery backup 1\nuser (\S+)\nn (\d{1,15})\n)at (\d{1,15})\nchain (\w{64})\n((?:for \S+ \S+\n)+)index (\S+)\nlist \S+\n)sign (\S+) (\S+)\n$/;
const NONCE_BYTES = 12;

export const createKey = () => toBase64(random(32));

/** @param {string} key */
const importKey = (key) => crypto.subtle.importKey("raw", fromBase64(key), "AES-GCM", false, ["encrypt", "decrypt"]);

/**
 * @param {{ user: string, device: string, keys: Keys }} signer
 * @param {{ n: number, at: number, chain: readonly string[], spares: readonly SpareRecord[], key: string, root: Root, list: string }} content
 */
export async function writeHead({ user, device, keys }, { n, at, chain, spares, key, root, list }) {
  const context = `rookery backup 1\nuser ${user}\nn ${n}\n`;
  const cipher = { name: "AES-GCM", iv: random(NONCE_BYTES), additionalData: utf8(context) };
  const sealed = new Uint8Array(await crypto.subtle.encrypt(cipher, await importKey(key), utf8(JSON.stringify(root))));
  const lines = [`at ${at}`, `chain ${await hashOf(chain[chain.length - 1])}`];
  for (const { name, open } of spares)
    lines.push(`for ${name} ${toBase64(await hpkeSeal(open, fromBase64(key), utf8(context)))}`);
  lines.push(`index ${toBase64(new Uint8Array([...cipher.iv, ...sealed]))}`, `list ${list}`);
  return sign(`${context}${lines.join("\n")}\n`, device, keys);
}

/**
 * Reads a head. Rejects unless a device of the chain has signed it while that device was active.
 *
 * @param {string} text @param {{ user: string, chain: readonly string[] }} own
 */
export async function checkHead(text, { user, chain }) {
  const [, signed, context, owner, n, at, newest, wrapped, index, signer, signature] = HEAD.exec(text) ?? [];
  if (!signed) throw new SealError("backup_damaged", "the head of the backup is damaged, or has a newer format");
  const length = (await Promise.all(chain.map(hashOf))).indexOf(newest) + 1;
  const key = (await devicesOf(user, chain.slice(0, length))).active.get(signer);
  if (owner !== user || !key || isSpare(signer))
    throw new SealError("backup_foreign", `no device of ${user} has written this backup`);
  // Damaged Base64 counts as a wrong signature.
  if (!(await isSigned(key, signature, signed).catch(() => false)))
    throw new SealError("backup_damaged", "the signature of the backup is wrong");
  const later = chain.slice(length).map(readEntry);
  const removed = later.filter(({ verb }) => verb === "remove").map(({ device }) => device);
  return {
    n: Number(n),
    at: Number(at),
    context,
    index,
    /** Encrypted backup key by the name of each spare key. */
    wrapped: new Map(Array.from(wrapped.matchAll(/for (\S+) (\S+)/g), ([, name, sealed]) => [name, sealed])),
    signerKey: key,
    isSignerActive: !removed.includes(signer),
    /** Whether a removed device or spare key can know the backup key. */
    isKeyExposed: removed.length > 0,
  };
}

/** Returns the backup key. Undefined if the head is not for this spare key. @param {Head} head @param {SpareSecret} spare */
export async function unwrapKey({ wrapped, context }, { name, open }) {
  try {
    return toBase64(await hpkeOpen(open.privateKey, fromBase64(wrapped.get(name) ?? ""), utf8(context)));
  } catch {
    // The line is missing, or is for another key.
    return undefined;
  }
}

/**
 * Decrypts the root. Undefined if none of the keys fits.
 *
 * @param {Head} head @param {readonly string[]} keys @returns {Promise<{ key: string, root: Root } | undefined>}
 */
export async function openRoot({ index, context }, keys) {
  for (const key of keys) {
    try {
      const bytes = fromBase64(index);
      const cipher = { name: "AES-GCM", iv: bytes.subarray(0, NONCE_BYTES), additionalData: utf8(context) };
      const plain = await crypto.subtle.decrypt(cipher, await importKey(key), bytes.subarray(NONCE_BYTES));
      return { key, root: { recent: [], ...JSON.parse(textOf(new Uint8Array(plain))) } };
    } catch {
      // The next key may fit.
    }
  }
}
