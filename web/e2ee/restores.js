// Restores: lets encrypted conversations go on after the cluster has gone back to a backup.
//
// The cluster may have lost invitations, key packages, entries of the device chain, and whole devices.

import { KEEP_FOR, expiredGroupRows } from "./streams.js";

/** @import { ChatPort } from "../client/encryption-port.js" */
/** @import { Directory } from "./device-directory.js" */
/** @import { OwnDevice } from "./own-device.js" */
/** @import { GroupRow } from "./streams.js" */
/** @import { Vault } from "./vault.js" */
/**
 * Last restore. `unseen`: devices of the user that the cluster has not listed since. `hasBegun`: this device has tried to
 * begin its chain anew.
 *
 * @typedef {{ era: number, at: number, unseen: string[], hasBegun?: boolean }} RestoreRow
 */

export class Restores {
  #chat;
  #device;
  #vault;
  #directory;
  /** Era of the chat that this tab has handled, and the work for it. @type {{ era: number, done: Promise<void> } | undefined} */
  #followed;

  /** @param {ChatPort} chat @param {OwnDevice} device @param {Vault} vault @param {Directory} directory */
  constructor(chat, device, vault, directory) {
    this.#chat = chat;
    this.#device = device;
    this.#vault = vault;
    this.#directory = directory;
  }

  /** Resolves when the keys fit the present log of the chat. */
  async follow() {
    const { era } = this.#chat.data;
    if (this.#followed?.era !== era) {
      const done = this.#follow(era, !!this.#followed);
      this.#followed = { era, done };
      // The caller gets the error, and the next call makes another attempt.
      done.catch(() => {
        this.#followed = undefined;
      });
    }
    await this.#followed?.done;
  }

  /** @param {number} era @param {boolean} hasChanged Whether this tab has seen the era before it. */
  async #follow(era, hasChanged) {
    if (!era) return;
    await this.#device.started;
    if (!this.#device.keys) return;
    const isFirst = await this.#vault.locked(() => this.#record(era));
    // Appends the lost entries of the chain, and uploads key packages.
    if (isFirst || hasChanged) await this.#device.lookAgain();
  }

  /** Ends the groups whose invitations came from an earlier log. Returns false if another tab has done this. @param {number} era */
  async #record(era) {
    if ((await this.#vault.get("self", "restore"))?.era === era) return false;
    /** @type {GroupRow[]} */
    const groups = (await this.#vault.all("groups")).filter((group) => group.era !== era);
    const own = await this.#directory.known(this.#device.user);
    /** @type {RestoreRow} */
    const row = { era, at: this.#directory.clock.now(), unseen: [...(own?.active.keys() ?? [])] };
    await this.#vault.write([...expiredGroupRows(groups), { table: "self", key: "restore", row }]);
    return true;
  }
}

/**
 * Returns the devices of the user that may be missing in the cluster's list only because they are newer than its backup.
 *
 * @param {Vault} vault @param {ReadonlySet<string>} listed @param {number} now
 */
export async function awaitedDevices(vault, listed, now) {
  return vault.locked(async () => {
    /** @type {RestoreRow | undefined} */
    const row = await vault.get("self", "restore");
    if (!row || row.at < now - KEEP_FOR) return [];
    const unseen = row.unseen.filter((device) => !listed.has(device));
    if (unseen.length < row.unseen.length)
      await vault.write([{ table: "self", key: "restore", row: { ...row, unseen } }]);
    return unseen;
  });
}

/**
 * Begins a device chain, if this device has seen a restore and has begun none since. Returns whether the chain is new.
 *
 * @param {Vault} vault @param {() => Promise<boolean>} begin
 */
export async function oncePerRestore(vault, begin) {
  /** @type {RestoreRow | undefined} */
  const before = await vault.get("self", "restore");
  if (!before || before.hasBegun) return false;
  // A request without an answer does not count.
  const isNew = await begin();
  await vault.locked(async () => {
    const row = await vault.get("self", "restore");
    if (row?.era === before.era)
      await vault.write([{ table: "self", key: "restore", row: { ...row, hasBegun: true } }]);
  });
  return isNew;
}
