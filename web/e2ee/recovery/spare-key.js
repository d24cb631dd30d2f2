// Spare key: an entry of the device chain whose private keys come from a seed that no device stores. Pure rules.
//
// The chain has its signature key. The key directory has its record, with the public key for which backups are encrypted:
//
//     rookery spare 1
//     user bob
//     name .spare-5f0c21aa
//     kind passkey
//     open x25519:BASE64
//     sign .spare-5f0c21aa BASE64

import { getPublicKeyAsync } from "@noble/ed25519";
import { isSigned, isSpare, sign } from "../device-chain.js";
import { fromBase64, hash, toBase64, toHex, utf8 } from "../encoding.js";

/** @import { Keys } from "../device-chain.js" */
/** @import { Bytes } from "../encoding.js" */
/**
 * Private keys of a spare key: `keys` signs, and `open` decrypts. The latter are raw X25519 keys.
 *
 * @typedef {{ name: string, keys: Keys, open: { publicKey: Bytes, privateKey: Bytes } }} SpareSecret
 */
/** Checked record. `open` is the public X25519 key. @typedef {{ name: string, kind: string, open: Bytes }} SpareRecord */

const RECORD =
  /^(rookery spare 1\nuser (\S+)\nname (\S+)\nkind ([a-z]{1,16})\nopen x25519:(\S{44})\n)sign \3 (\S{88})\n$/;
/** PKCS #8 up to the 32 private bytes (RFC 8410). */
const PKCS8 = { Ed25519: "MC4CAQAwBQYDK2VwBCIEIA==", X25519: "MC4CAQAwBQYDK2VuBCIEIA==" };
/** An agreement with this point gives the public key of X25519 (RFC 7748). */
const BASE_POINT = Uint8Array.from({ length: 32 }, (_, index) => (index ? 0 : 9));

/** @param {string} user @param {Uint8Array} seed @param {string} info @param {keyof PKCS8} curve */
async function derivePair(user, seed, info, curve) {
  const { subtle } = crypto;
  const source = await subtle.importKey("raw", new Uint8Array(seed), "HKDF", false, ["deriveBits"]);
  const salt = utf8(`rookery recovery 1\n${user}`);
  const raw = new Uint8Array(
    await subtle.deriveBits({ name: "HKDF", hash: "SHA-256", salt, info: utf8(info) }, source, 256),
  );
  const pkcs8 = new Uint8Array([...fromBase64(PKCS8[curve]), ...raw]);
  const key = await subtle.importKey("pkcs8", pkcs8, curve, true, [curve === "X25519" ? "deriveBits" : "sign"]);
  return { raw, pkcs8, publicKey: await exportPublicKey(key).catch(() => computePublicKey(key, raw)) };
}

/** Web Crypto tells the public half of a private key only in this format. @param {CryptoKey} key */
async function exportPublicKey(key) {
  const { x = "" } = await crypto.subtle.exportKey("jwk", key);
  return fromBase64(`${x.replaceAll("-", "+").replaceAll("_", "/")}=`);
}

/** Firefox 130 cannot export an imported key (Mozilla bug 1932396). @param {CryptoKey} key @param {Bytes} raw */
async function computePublicKey(key, raw) {
  if (key.algorithm.name === "Ed25519") return new Uint8Array(await getPublicKeyAsync(raw));
  const base = await crypto.subtle.importKey("raw", BASE_POINT, "X25519", true, []);
  return new Uint8Array(await crypto.subtle.deriveBits({ name: "X25519", public: base }, key, 256));
}

/** @param {string} user @param {Uint8Array} seed @returns {Promise<SpareSecret>} */
export async function deriveSpare(user, seed) {
  const signer = await derivePair(user, seed, "sign", "Ed25519");
  const opener = await derivePair(user, seed, "open", "X25519");
  return {
    name: `.spare-${toHex(await hash(signer.publicKey)).slice(0, 8)}`,
    keys: { publicKey: toBase64(signer.publicKey), privateKey: toBase64(signer.pkcs8) },
    open: { publicKey: opener.publicKey, privateKey: opener.raw },
  };
}

/** @param {string} user @param {string} kind @param {SpareSecret} secret */
export const recordOf = (user, kind, { name, keys, open }) =>
  sign(
    `rookery spare 1\nuser ${user}\nname ${name}\nkind ${kind}\nopen x25519:${toBase64(open.publicKey)}\n`,
    name,
    keys,
  );

/**
 * Returns a record if an active spare key of the chain has signed it.
 *
 * @param {string} text @param {{ user: string, active: ReadonlyMap<string, string> }} chain
 * @returns {Promise<SpareRecord | undefined>}
 */
export async function checkRecord(text, chain) {
  const [, signed, user, name = "", kind, open, signature] = RECORD.exec(text) ?? [];
  const key = chain.active.get(name);
  if (!key || !isSpare(name) || user !== chain.user) return;
  try {
    if (await isSigned(key, signature, signed)) return { name, kind, open: fromBase64(open) };
  } catch {
    // Damaged Base64 counts as a wrong signature.
  }
}
