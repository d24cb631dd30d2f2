// Device chain: the signed list of a user's devices. Pure rules: no storage and no network.

import { blocks, fromBase64, hash, hashOf, numberOf, toBase64, utf8 } from "./encoding.js";
import { SealError } from "./error.js";

/**
 * Signature keys of a device: both in Base64, the private one as PKCS #8.
 *
 * @typedef {{ publicKey: string, privateKey: string }} Keys
 */
/**
 * Entry of a chain. `signed` is the part that the signatures cover.
 *
 * @typedef {{ user: string, n: number, before: string, verb: "add" | "remove", device: string, key: string,
 *   signed: string, signatures: { device: string, signature: string }[] }} Entry
 */

const ENTRY_BYTES = 1_024;
const ENTRIES = 256;
/** Hash in the first entry of a user. */
const NOTHING = "0".repeat(64);
const SIGNED =
  /^rookery device 1\nuser (\S+)\nn ([1-9]\d{0,2})\nbefore ([0-9a-f]{64})\n(add|remove) (\S+)(?: ed25519:(\S+))?\n/;
const SIGNATURES = /^(?:sign \S+ \S+\n){1,2}$/;

/** Prime of Ed25519, and the y coordinates of its eight points of small order. */
const PRIME = 2n ** 255n - 19n;
const ORDER_8 = 0x5fc536d880238b13933c6d305acdfd5f098eff289f4c345b027b2c28f95e826n;
const SMALL_ORDER = [0n, 1n, PRIME - 1n, ORDER_8, PRIME - ORDER_8];

/**
 * Whether a key or a signature has a point of small order. Some browsers accept such a signature, and other clients do not.
 *
 * @param {Uint8Array} key @param {Uint8Array} signature
 */
export const isWeak = (key, signature) =>
  [key, signature].some((bytes) =>
    SMALL_ORDER.includes(BigInt.asUintN(255, numberOf(bytes.slice(0, 32).reverse())) % PRIME),
  );

/** Whether a name in a chain is that of a spare key, which reads and writes no messages. @param {string} device */
export const isSpare = (device) => device.startsWith(".spare-");

/** Reads an entry, without a check of its signatures. @param {string} text @returns {Entry} */
export function readEntry(text) {
  const [signed = "", user, n, before, verb, device, key = ""] = SIGNED.exec(text) ?? [];
  const rest = text.slice(signed.length);
  if (!signed || !SIGNATURES.test(rest) || (verb === "add") !== !!key || utf8(text).length > ENTRY_BYTES) {
    throw new Error("an entry of the device chain is damaged");
  }
  const signatures = rest
    .trimEnd()
    .split("\n")
    .map((line) => {
      const [, signer, signature] = line.split(" ");
      return { device: signer, signature };
    });
  return { user, n: Number(n), before, verb: verb === "add" ? verb : "remove", device, key, signed, signatures };
}

/** @param {string} key @param {string} signature @param {string} text */
export async function isSigned(key, signature, text) {
  if (isWeak(fromBase64(key), fromBase64(signature))) return false;
  const imported = await crypto.subtle.importKey("raw", fromBase64(key), "Ed25519", false, ["verify"]);
  return crypto.subtle.verify("Ed25519", imported, fromBase64(signature), utf8(text));
}

/**
 * Checks a whole chain. Returns the public keys of the active devices, and all keys that the chain has ever contained with
 * their devices.
 *
 * @param {string} user @param {readonly string[]} chain
 * @param {readonly string[]} [checked] Chain of this user that has passed this check. Shared first entries are not verified again.
 */
export async function devicesOf(user, chain, checked = []) {
  if (chain.length > ENTRIES) throw new Error(`the device chain of ${user} is too long`);
  /** @type {Map<string, string>} */
  const active = new Map();
  /** @type {Map<string, string>} */
  const all = new Map();
  let isChecked = true;
  for (const [i, text] of chain.entries()) {
    isChecked &&= text === checked[i];
    const entry = readEntry(text);
    const { verb, device, key, signed, signatures } = entry;
    const fail = (/** @type {string} */ reason) => {
      throw new SealError(
        "seal_forged_chain",
        `the device chain of ${user} is forged or damaged: entry ${i + 1} ${reason}`,
      );
    };
    if (entry.user !== user) fail("belongs to another user");
    // The first entry can follow an older chain, which the nodes have deleted.
    if (entry.n !== i + 1 || (i > 0 && !isChecked && entry.before !== (await hashOf(chain[i - 1]))))
      fail("does not follow the one before");
    const isFirst = i === 0;
    if (verb === "add" ? active.has(device) || all.has(key) : !active.has(device)) fail("cannot be applied");
    const signers = signatures.map((signature) => signature.device);
    if (verb === "add" && (signers[0] !== device || signers.length !== (isFirst ? 1 : 2))) fail("lacks a signature");
    if (verb === "remove" && (isFirst || signers.length !== 1)) fail("has wrong signatures");
    for (const [at, { device: signer, signature }] of isChecked ? [] : signatures.entries()) {
      const signerKey = verb === "add" && at === 0 ? key : active.get(signer);
      if (!signerKey || !(await isSigned(signerKey, signature, signed))) fail("has a wrong signature");
    }
    if (verb === "add") {
      active.set(device, key);
      all.set(key, device);
    } else active.delete(device);
  }
  return { active, all };
}

/** @returns {Promise<Keys>} */
export async function createKeys() {
  const pair = /** @type {CryptoKeyPair} */ (await crypto.subtle.generateKey("Ed25519", true, ["sign", "verify"]));
  const [publicKey, privateKey] = await Promise.all([
    crypto.subtle.exportKey("raw", pair.publicKey),
    crypto.subtle.exportKey("pkcs8", pair.privateKey),
  ]);
  return { publicKey: toBase64(new Uint8Array(publicKey)), privateKey: toBase64(new Uint8Array(privateKey)) };
}

/**
 * Adds the signature of a device to an entry, or to the part of it that is signed.
 *
 * @param {string} text @param {string} device @param {Keys} keys
 */
export async function sign(text, device, { privateKey }) {
  const signed = text.replace(/^sign [^]*/m, "");
  const key = await crypto.subtle.importKey("pkcs8", fromBase64(privateKey), "Ed25519", false, ["sign"]);
  const signature = await crypto.subtle.sign("Ed25519", key, utf8(signed));
  return `${text}sign ${device} ${toBase64(new Uint8Array(signature))}\n`;
}

/**
 * Returns the signed part of the entry that follows a chain. With `isNew`, the entry begins another chain.
 *
 * @param {string} user @param {readonly string[]} chain
 * @param {{ add: string, key: string } | { remove: string }} change @param {boolean} [isNew]
 */
export async function nextEntry(user, chain, change, isNew) {
  const last = chain.at(-1);
  return [
    "rookery device 1",
    `user ${user}`,
    `n ${isNew ? 1 : chain.length + 1}`,
    `before ${last ? await hashOf(last) : NOTHING}`,
    "add" in change ? `add ${change.add} ed25519:${change.key}` : `remove ${change.remove}`,
    "",
  ].join("\n");
}

/** Whether `chain` begins with all entries of `start`. @param {readonly string[]} chain @param {readonly string[]} start */
export const continues = (chain, start) => start.every((entry, i) => chain[i] === entry);

/** The 24 digits that prove the key of a new device. @param {string} user @param {string} device @param {string} key */
export async function digitsOf(user, device, key) {
  const bytes = await hash(utf8(`rookery device 1\nuser ${user}\nadd ${device} ed25519:${key}\n`));
  return blocks(`${numberOf(bytes.subarray(0, 10)) % 10n ** 24n}`.padStart(24, "0"), 4);
}

/**
 * The safety number of two users: 60 digits that depend on the first entries of their chains.
 *
 * @param {{ user: string, first: string }[]} users
 */
export async function safetyNumber(users) {
  const parts = await Promise.all(
    users.map(async ({ user, first }) => {
      const bytes = await hash(utf8(`rookery safety 1\n${user}\n${first}`), "SHA-512");
      const groups = [0, 5, 10, 15, 20, 25].map((from) => numberOf(bytes.subarray(from, from + 5)) % 100_000n);
      return { name: utf8(user), digits: groups.map((group) => `${group}`.padStart(5, "0")).join("") };
    }),
  );
  parts.sort((a, b) => compare(a.name, b.name));
  return blocks(parts.map(({ digits }) => digits).join(""), 5);
}

/** Order of bytes. @param {Uint8Array} a @param {Uint8Array} b */
function compare(a, b) {
  const at = a.findIndex((byte, i) => byte !== b[i]);
  return at < 0 ? a.length - b.length : a[at] - (b[at] ?? -1);
}
