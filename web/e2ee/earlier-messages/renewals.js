// Renewals: ends the key generations that an asking device has lost.
//
// A new generation takes a key package of each device, so a question ends one only if the asking device is its member and
// cannot read a message in it. A device that is no member gets a new generation without any question.

import { findCopy } from "../content-copies.js";
import { expiredGroupRows, newestOf, partsOf, streamOf } from "../streams.js";

/** @import { Directory } from "../device-directory.js" */
/** @import { Member } from "../mls.js" */
/** @import { OwnDevice } from "../own-device.js" */
/** @import { GroupRow } from "../streams.js" */
/** @import { Vault } from "../vault.js" */
/** @import { Task } from "./exchange.js" */

/** Number of generations in a row with unchanged members, after which questions end no further one for a while. */
const RENEWALS_MAX = 2;
/** Time for which these generations count in a group, and between two users, in milliseconds. */
const GROUP_WINDOW = 86_400_000;
const DIRECT_WINDOW = 3_600_000;

export class Renewals {
  #device;
  #vault;
  #directory;

  /** @param {Pick<OwnDevice, "user">} device @param {Vault} vault @param {Pick<Directory, "clock">} directory */
  constructor(device, vault, directory) {
    this.#device = device;
    this.#vault = vault;
    this.#directory = directory;
  }

  /**
   * Sends an answer with keys that the asking device has. Then ends the generations of the answered messages.
   *
   * @param {Task} question @param {readonly { message: { mid: string } }[]} answered @param {() => Promise<void>} send
   */
  async withAnswer({ from, device, at }, answered, send) {
    const { user: me } = this.#device;
    const asker = `${from}/${device}`;
    // The device may have key packages again.
    await this.#vault.write([{ table: "absent", key: asker }]);
    // No device asks for an unreadable answer. Keys from after the question, or with an unsent invitation, cannot be lost yet.
    await this.#end(streamOf(me, `u:${from}`, me), asker, ({ seen = 0, welcome }) => seen <= at && !welcome);
    await send();
    for (const id of new Set(await Promise.all(answered.map(({ message }) => this.#groupOf(message.mid)))))
      if (id) await this.#end(partsOf(id).stream, asker, ({ group }) => group.id === id);
  }

  /** Returns the id of the MLS group of an own message. @param {string} mid */
  async #groupOf(mid) {
    return (await findCopy(this.#vault, mid))?.group;
  }

  /**
   * Ends the newest generation of a stream, if one of its members may have lost it.
   *
   * @param {string} stream @param {string} asker `USER/DEVICE`. @param {(newest: GroupRow) => boolean} mayBeLost
   */
  #end(stream, asker, mayBeLost) {
    return this.#vault.locked(async () => {
      /** @type {GroupRow[]} */
      const rows = await this.#vault.all("groups", stream);
      const newest = newestOf(rows);
      if (!newest?.since || !mayBeLost(newest)) return;
      const members = await this.#membersOf(newest);
      if (members.has(asker) && !(await this.#isRenewedOften(rows, newest, members)))
        await this.#vault.write(expiredGroupRows([newest]));
    });
  }

  /**
   * Whether the last renewals were recent, and changed no member. All members see them, so the limit holds for a whole group.
   *
   * @param {readonly GroupRow[]} rows @param {GroupRow} newest @param {ReadonlyMap<string, string>} members Those of `newest`.
   */
  async #isRenewedOften(rows, { stream, group }, members) {
    const since = this.#directory.clock.now() - (stream.startsWith("g:") ? GROUP_WINDOW : DIRECT_WINDOW);
    const recent = rows.filter(({ replaced = 0 }) => replaced > since);
    for (let back = 1; back <= RENEWALS_MAX; back++) {
      const row = recent.find((each) => partsOf(each.group.id).generation === partsOf(group.id).generation - back);
      const earlier = row && (await this.#membersOf(row));
      if (earlier?.size !== members.size || [...earlier].some(([id, key]) => members.get(id) !== key)) return false;
    }
    return true;
  }

  /** Returns the signature key of each device in a group. @param {GroupRow} row */
  async #membersOf({ group }) {
    /** @type {Member[]} */
    const members = await this.#vault.get("members", group.id);
    return new Map(members.map(({ id, key }) => [id, key]));
  }
}
