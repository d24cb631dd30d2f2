// Readers of a conversation: the devices for which messages are encrypted.

import { insist } from "./device-directory.js";
import { step } from "./pauses.js";
import { isShared } from "./public-account.js";

/** @import { Conv } from "../client/rookery.js" */
/** @import { OwnDevice } from "./own-device.js" */
/** @import { Directory } from "./device-directory.js" */
/**
 * Readers of a conversation.
 *
 * @typedef {object} Reading
 * @property {string[]} users
 * @property {Map<string, string>} devices Active devices of the users: `USER/DEVICE` and their signature keys.
 * @property {string[]} newKeys Users whose keys have changed unexpectedly.
 * @property {string[]} held Those of them whose earlier keys were compared. Nothing is sent to them.
 * @property {string} [reason] Reason why messages cannot be encrypted.
 * @property {boolean} [isOpen] Whether messages are then sent as they are, if the conversation was never encrypted.
 * @property {boolean} [isForSome] Whether some members of a group have no keys. If the group was encrypted before, messages
 *   are encrypted for the others.
 */

/** Devices in one group. */
const DEVICES = 500;
/** Users from which on a group is large: its device chains are loaded in the background. */
const LARGE = 32;
/** Users that a reason names. */
const NAMES = 3;

export class Readers {
  #device;
  #directory;
  #versionOf;
  /**
   * Members of groups, with the number of changes at that time.
   *
   * @type {Map<Conv, { version: number, users: Promise<string[]> }>}
   */
  #members = new Map();

  /**
   * @param {OwnDevice} device @param {Directory} directory
   * @param {(conv: Conv) => number} versionOf Returns another number after each change of a group.
   */
  constructor(device, directory, versionOf) {
    this.#device = device;
    this.#directory = directory;
    this.#versionOf = versionOf;
  }

  /** Changes of groups may have been missed. */
  disconnected() {
    this.#members.clear();
  }

  /** @param {Conv} conv @returns {Promise<string[]>} */
  async #users(conv) {
    const { user } = this.#device;
    if (conv[0] !== "g") return [...new Set([user, conv.slice(2)])];
    const version = this.#versionOf(conv);
    let members = this.#members.get(conv);
    if (members?.version !== version) {
      const users = insist(() => this.#directory.call("GET /v1/groups/{group}", { group: conv.slice(2) })).then(
        (group) => group.members.map((member) => member.user),
      );
      users.catch(() => this.#members.delete(conv));
      members = { version, users };
      this.#members.set(conv, members);
    }
    return members.users;
  }

  /**
   * @param {Conv} conv @param {number} [maxAge] Age from which the device chains are loaded again.
   * @param {boolean} [isNew] Whether a new MLS group needs them. Then this age holds for large groups, too.
   * @returns {Promise<Reading>}
   */
  async of(conv, maxAge, isNew) {
    const { user: me, id, keys, reason } = this.#device;
    /** @type {Reading} */
    const reading = { users: await this.#users(conv), devices: new Map(), newKeys: [], held: [] };
    // Without keys, this browser cannot check any chain. Other devices of the user may still encrypt.
    if (!keys) return { ...reading, reason, isOpen: !(await this.#directory.served(me)).length };
    const open = (/** @type {string} */ cause) => ({ ...reading, reason: cause, isOpen: true });
    const tooMany = `conversations with more than ${DEVICES} devices cannot be encrypted`;
    if (reading.users.length > DEVICES) return open(tooMany);
    /** @type {string[]} */
    const without = [];
    const rows = reading.users.length < LARGE ? undefined : await this.#directory.rows();
    await Promise.all(
      reading.users.map(async (user) => {
        await step();
        const chain = await (rows
          ? this.#directory.devicesOfMember(user, rows, isNew ? maxAge : undefined)
          : this.#directory.devices(user, maxAge));
        for (const [device, key] of chain?.active ?? [])
          if (!isShared(key)) reading.devices.set(`${user}/${device}`, key);
        if (!chain?.active.size) without.push(user);
        if (chain?.isNew && user !== me) reading.newKeys.push(user);
        if (chain?.isHeld && user !== me) reading.held.push(user);
      }),
    );
    const others = without.filter((user) => user !== me);
    const isActive = reading.devices.get(id) === keys.publicKey;
    if (others.length) {
      const isForSome = isActive && others.length < reading.users.length - 1 && reading.devices.size <= DEVICES;
      return { ...open(`${namesOf(others)} cannot receive encrypted messages yet`), isForSome };
    }
    if (without.length) return open(reason ?? "this device has no keys yet");
    if (reading.devices.size > DEVICES) return open(tooMany);
    if (isActive) return reading;
    return {
      ...reading,
      reason: reason ?? "this device is not approved yet. Enter its digits on another device of yours",
    };
  }
}

/** Returns the first names of a list. @param {readonly string[]} users */
export const namesOf = (users) =>
  [...users].sort().slice(0, NAMES).join(", ") + (users.length > NAMES ? ` and ${users.length - NAMES} others` : "");
