// Link proofs: the part of an invitation link by which inviter and newcomer compare their keys. No node gets it.
//
//   proof  = Base64url(first 16 bytes of SHA-256(inviter's first chain entry) ‖ random key of 16 bytes)
//   answer = Base64(HMAC-SHA-256(key, "rookery invitation 1\n" ‖ inviter's first entry ‖ newcomer's first entry))

import { fromBase64, hash, random, toBase64, toHex, utf8 } from "./encoding.js";

/** @import { Directory } from "./device-directory.js" */
/** @import { Bytes } from "./encoding.js" */
/** @import { OwnDevice } from "./own-device.js" */
/** @import { Vault } from "./vault.js" */
/** Key of an open invitation, in Base64. `until`: end of the invitation. @typedef {{ id: string, key: string, until: number }} ProofRow */

/** Kind of the encrypted content with the newcomer's answer. */
export const ANSWER = ".invited";

const HASH_BYTES = 16;
const KEY_BYTES = 16;
/** Both have 32 bytes, so their last character has two bits that are zero. */
const PROOF_FORM = /^[\w-]{42}[AEIMQUYcgkosw048]$/;
const ANSWER_FORM = /^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/;
/** Keys that a device keeps. A further one replaces the oldest. */
const KEYS_MAX = 64;
/** Time after the end of an invitation in which its answer counts, in milliseconds. */
const GRACE_MS = 86_400_000;

export class LinkProofs {
  #device;
  #vault;
  #directory;

  /** @param {OwnDevice} device @param {Vault} vault @param {Directory} directory */
  constructor(device, vault, directory) {
    this.#device = device;
    this.#vault = vault;
    this.#directory = directory;
  }

  /** Returns the proof for an invitation, and stores its key. @param {string} id @param {number} until */
  async create(id, until) {
    await this.#device.ready();
    const own = await this.#ownFirstEntry();
    if (!own) return undefined;
    const key = random(KEY_BYTES);
    await this.#changeRows((rows) => [...rows, { id, key: toBase64(key), until }].slice(-KEYS_MAX));
    const proof = toBase64(Uint8Array.of(...(await fingerprintOf(own)), ...key));
    return proof.replaceAll("+", "-").replaceAll("/", "_").replace("=", "");
  }

  /** @param {string} id */
  forget(id) {
    return this.#changeRows((rows) => rows.filter((row) => row.id !== id));
  }

  /**
   * Compares the inviter's keys with a proof. If they agree, marks them and returns the answer to send.
   *
   * @param {string} inviter @param {string} proof
   * @returns {Promise<{ result: import("./seal.js").ProofResult, answer?: string }>}
   */
  async check(inviter, proof) {
    await this.#device.ready();
    const own = await this.#ownFirstEntry();
    if (!own || !PROOF_FORM.test(proof)) return { result: "unchecked" };
    const bytes = fromBase64(`${proof.replaceAll("-", "+").replaceAll("_", "/")}=`);
    const other = (await this.#directory.present(inviter))?.chain[0];
    if (!other || toHex(await fingerprintOf(other)) !== toHex(bytes.subarray(0, HASH_BYTES)))
      return { result: "different" };
    if (!(await this.#markCompared(inviter, other))) return { result: "unchecked" };
    const answer = await crypto.subtle.sign("HMAC", await importKey(bytes.slice(HASH_BYTES)), signedText(other, own));
    return { result: "compared", answer: toBase64(new Uint8Array(answer)) };
  }

  /**
   * Marks the keys of a newcomer whose answer fits an open invitation. Each key works once.
   *
   * @param {string} newcomer @param {string} answer @param {number} at Time of the message.
   */
  async receive(newcomer, answer, at) {
    if (newcomer === this.#device.user || !ANSWER_FORM.test(answer)) return;
    const own = await this.#ownFirstEntry();
    const other = (await this.#directory.known(newcomer))?.chain[0];
    if (!own || !other) return;
    for (const { id, key, until } of await this.#rows()) {
      if (at > until + GRACE_MS) continue;
      const imported = await importKey(fromBase64(key));
      if (!(await crypto.subtle.verify("HMAC", imported, fromBase64(answer), signedText(own, other)))) continue;
      const before = await this.forget(id);
      if (before.some((row) => row.id === id)) await this.#markCompared(newcomer, other);
    }
  }

  /** Undefined unless the chain has this device: a node can invent any other chain. */
  async #ownFirstEntry() {
    const own = await this.#directory.known(this.#device.user);
    return this.#device.keys && this.#device.isIn(own) ? own?.chain[0] : undefined;
  }

  /** Only the user can agree with changed keys, because earlier messages may then be sent again. @param {string} user @param {string} first */
  async #markCompared(user, first) {
    let isMarked = false;
    await this.#directory.change(user, ({ chain, isNew }) => {
      isMarked = chain[0] === first && !isNew;
      return isMarked ? { compared: true } : {};
    });
    return isMarked;
  }

  /** @returns {Promise<ProofRow[]>} */
  async #rows() {
    return (await this.#vault.get("self", "proofs")) ?? [];
  }

  /** Returns the rows as they were before. @param {(rows: ProofRow[]) => ProofRow[]} change */
  #changeRows(change) {
    return this.#vault.locked(async () => {
      const rows = await this.#rows();
      await this.#vault.write([{ table: "self", key: "proofs", row: change(rows) }]);
      return rows;
    });
  }
}

/** @param {string} entry */
const fingerprintOf = async (entry) => (await hash(utf8(entry))).subarray(0, HASH_BYTES);

/** Each entry has its user's name, and a first line that no other line can equal. @param {string} inviter @param {string} newcomer */
const signedText = (inviter, newcomer) => utf8(`rookery invitation 1\n${inviter}${newcomer}`);

/** @param {Bytes} key */
const importKey = (key) =>
  crypto.subtle.importKey("raw", key, { name: "HMAC", hash: "SHA-256" }, false, ["sign", "verify"]);
