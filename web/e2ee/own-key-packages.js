// Own key packages: the keys with which others invite this device while it is away.
//
// A removed device gets another signature key, and senders refuse the packages of the earlier one. Those stay stored for waiting
// invitations, but never count as supply.

import { queue } from "./concurrency-limit.js";
import { withRetry } from "./device-directory.js";
import { fromBase64, hash, toHex } from "./encoding.js";
import { createPackage, signatureKeyOf } from "./mls.js";
import { KEEP_FOR } from "./streams.js";

/** @import { Keys } from "./device-chain.js" */
/** @import { Directory } from "./device-directory.js" */
/** @import { OwnPackage } from "./mls.js" */
/** @import { OwnDevice } from "./own-device.js" */
/** @import { Vault } from "./vault.js" */
/**
 * Stored key package. `isLast`: it can open several groups. `isLong`: it is the long-lived one. `since`: time of its creation.
 * `until`: time at which its private keys are deleted.
 *
 * @typedef {OwnPackage & { isLast: boolean, isLong?: boolean, since: number }} PackageRow
 */

const HOUR = 3_600_000;
/** Single-use key packages: number after an upload, and number below which more are uploaded. */
const PACKAGES = 8;
const PACKAGES_MIN = 4;
/** Age at which the last-resort package and the long-lived one are replaced, in milliseconds. */
const RENEW_AFTER = 7 * 24 * HOUR;
/** Format of an upload by a device that leaves out bots that only write. The nodes warn groups of devices with an earlier one. */
const FORMAT = 2;
/** Longest wait for the refill of another tab, in milliseconds. A phone can suspend that tab while it has the lock. */
const TAB_WAIT = 10_000;

export class Supply {
  #device;
  #vault;
  #directory;
  #inOrder = queue();
  /** Refill that waits for the running one. All callers share it. @type {Promise<void> | undefined} */
  #next;

  /** @param {OwnDevice} device @param {Vault} vault @param {Directory} directory */
  constructor(device, vault, directory) {
    this.#device = device;
    this.#vault = vault;
    this.#directory = directory;
  }

  /** Returns which packages the nodes have, and sets the cluster clock. @param {{ digests?: boolean }} [more] */
  async read(more) {
    const left = await this.#directory.call("GET /v1/devices/{device}/keys", {
      device: this.#device.device,
      time: true,
      ...more,
    });
    await this.#directory.clock.set(left);
    return left;
  }

  /**
   * Uploads key packages if the cluster has few, if the last one is old, or if this device cannot use one. Does nothing while the
   * device is not active in its chain.
   */
  refill() {
    return (this.#next ??= this.#inOrder(() => {
      this.#next = undefined;
      return this.#vault.aloneUntil("packages", AbortSignal.timeout(TAB_WAIT), () => this.#refill());
    }));
  }

  async #refill() {
    if (!this.#device.isIn(await this.#directory.known(this.#device.user))) return;
    const { keys } = this.#device;
    const { single, last, long, format, digests = [] } = await withRetry(() => this.read({ digests: true }));
    const now = this.#directory.clock.now();
    /** @type {PackageRow[]} */
    const stored = await this.#vault.all("packages");
    const usable = stored.filter(({ value }) => signatureKeyOf(value) === keys.publicKey);
    const present = usable.filter((row) => row.isLast && isFresh(row, now)).sort((a, b) => b.since - a.since);
    let [nextLast, nextLong] = [present.find((row) => !row.isLong), present.find((row) => row.isLong)];
    // Without the field `long`, the cluster cannot store such a package yet.
    const takesLong = long !== undefined;
    const isKept = last && !!nextLast && (!takesLong || (long && !!nextLong)) && (await hasAll(usable, digests));
    if (isKept && single >= PACKAGES_MIN && (format ?? FORMAT) >= FORMAT) return;
    const added = await Promise.all(Array.from({ length: PACKAGES }, () => this.#create(keys, now, { isLast: false })));
    const rows = [...added];
    if (!isKept || !nextLast) {
      nextLast = await this.#create(keys, now, { isLast: true });
      nextLong = takesLong ? await this.#create(keys, now, { isLast: true, isLong: true }) : undefined;
      // Messages can still arrive that were encrypted with the old ones. Expired ones may be deleted at this moment.
      const old = stored
        .filter(({ isLast, until }) => isLast && until > now)
        .map((row) => ({ ...row, since: 0, until: Math.min(row.until, now + KEEP_FOR) }));
      rows.push(nextLast, ...(nextLong ? [nextLong] : []), ...old);
    }
    if (!(await this.#store(keys, rows))) return;
    await this.#directory.call("PUT /v1/devices/{device}/keys", {
      device: this.#device.device,
      single: added.map(({ value }) => value),
      last: nextLast.value,
      long: takesLong ? nextLong?.value : undefined,
      // Without the field in its answer, the cluster cannot store a format yet.
      ...(format && { format: FORMAT }),
    });
  }

  /** Stores packages. Returns false if a tab has replaced their signature key. @param {Keys} keys @param {PackageRow[]} rows */
  #store(keys, rows) {
    return this.#vault.locked(async () => {
      if ((await this.#vault.get("self", "keys"))?.publicKey !== keys.publicKey) return false;
      await this.#vault.write(rows.map((row) => ({ table: "packages", key: row.ref, row })));
      return true;
    });
  }

  /** @param {Keys} keys @param {number} now @param {Pick<PackageRow, "isLast" | "isLong">} use @returns {Promise<PackageRow>} */
  async #create(keys, now, use) {
    const own = await createPackage(this.#device.id, keys, now, use.isLong);
    // An invitation from the last day of the lifetime waits in the mailbox.
    return { ...own, ...use, since: now, until: own.until + KEEP_FOR };
  }
}

/** Whether a package needs no renewal. One from the future was made by a wrong clock. @param {PackageRow} row @param {number} now */
const isFresh = ({ since }, now) => since > now - RENEW_AFTER && since < now + HOUR;

/** Whether a device has the keys of its published packages. An old copy of its storage lacks the later ones. @param {PackageRow[]} stored @param {string[]} digests */
async function hasAll(stored, digests) {
  const own = new Set(await Promise.all(stored.map(async ({ value }) => toHex(await hash(fromBase64(value))))));
  return digests.every((digest) => own.has(digest));
}
