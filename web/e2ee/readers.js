// Readers of a conversation: the devices for which messages are encrypted.

import { isSpare } from "./device-chain.js";
import { withRetry } from "./device-directory.js";
import { SealError } from "./error.js";
import { step } from "./event-loop-yield.js";
import { isShared } from "./public-account.js";

/** @import { Conv } from "../client/rookery.js" */
/** @import { ChainRow, Directory } from "./device-directory.js" */
/** @import { OwnDevice } from "./own-device.js" */
/** @import { SealReasonCode } from "./seal.js" */
/**
 * Readers of a conversation.
 *
 * @typedef {object} Audience
 * @property {string[]} users
 * @property {Map<string, string>} devices Active devices of the users: `USER/DEVICE` and their signature keys.
 * @property {string[]} newKeys Users whose keys have changed unexpectedly.
 * @property {string[]} held Those of them whose earlier keys were compared. Nothing is sent to them.
 * @property {string} [reason] Reason why messages cannot be encrypted.
 * @property {SealReasonCode} [reasonCode]
 * @property {boolean} [isOpen] Whether messages are then sent as they are, if the conversation was never encrypted.
 * @property {boolean} [isForSome] Whether some members of a group have no keys. If the group was encrypted before, messages
 *   are encrypted for the others.
 * @property {boolean} [isEncrypted] Whether a group is encrypted, even if this device has seen no encrypted message in it.
 * @property {string[]} [keyless] Members without keys.
 */

/** @typedef {Pick<Audience, "users" | "isEncrypted">} Group */

/** Devices in one group. */
const DEVICES = 500;
/** Users from which on a group is large: its device chains are loaded in the background. */
const LARGE = 32;
/** Time after which a refused chain is loaded again, in milliseconds. */
const REFUSED_AGAIN = 10_000;
/** Users that a reason names. */
const NAMES = 3;

/** @typedef {Pick<Audience, "reason" | "reasonCode">} Cause */

/** @type {Cause} */
const TOO_MANY = {
  reasonCode: "seal_too_many_devices",
  reason: `conversations with more than ${DEVICES} devices cannot be encrypted`,
};
/** @type {Cause} */
const NO_KEYS = { reasonCode: "seal_device_without_keys", reason: "this device has no keys yet" };
/** @type {Cause} */
const NOT_APPROVED = {
  reasonCode: "seal_device_not_approved",
  reason: "this device is not approved yet. Enter its digits on another device of yours",
};
/** @param {readonly string[]} users @returns {Cause} */
export const withoutKeys = (users) => ({
  reasonCode: "seal_users_without_keys",
  reason: `${namesOf(users)} cannot receive encrypted messages yet`,
});

export class Readers {
  #device;
  #directory;
  #versionOf;
  #isBegun;
  /**
   * Descriptions of groups, with the number of changes at that time.
   *
   * @type {Map<Conv, { version: number, group: Promise<Group> }>}
   */
  #members = new Map();
  /** Users whose chains were refused at the last look. @type {Map<string, { error: unknown, at: number }>} */
  #refused = new Map();

  /**
   * @param {OwnDevice} device @param {Directory} directory
   * @param {(conv: Conv) => number} versionOf Returns another number after each change of a group.
   * @param {(conv: Conv, members: readonly string[]) => Promise<boolean>} [isBegun] Whether the user or the program has chosen
   *   the encryption of a group.
   */
  constructor(device, directory, versionOf, isBegun) {
    this.#isBegun = isBegun;
    this.#device = device;
    this.#directory = directory;
    this.#versionOf = versionOf;
  }

  /** Changes of groups may have been missed. */
  disconnected() {
    this.#members.clear();
  }

  /** @param {Conv} conv @returns {Promise<Group>} */
  async groupOf(conv) {
    const { user } = this.#device;
    if (conv[0] !== "g") return { users: [...new Set([user, conv.slice(2)])] };
    const version = this.#versionOf(conv);
    let members = this.#members.get(conv);
    if (members?.version !== version) {
      const group = withRetry(() => this.#directory.call("GET /v1/groups/{group}", { group: conv.slice(2) })).then(
        (answer) => ({ users: answer.members.map((member) => member.user), isEncrypted: answer.encrypted }),
      );
      // The caller gets the error, and the next call makes another attempt.
      group.catch(() => this.#members.delete(conv));
      members = { version, group };
      this.#members.set(conv, members);
    }
    const { users, isEncrypted } = await members.group;
    return { users, isEncrypted: isEncrypted || (await this.#isBegun?.(conv, users)) };
  }

  /**
   * Returns the chain of a user. Rejects until the nodes serve a valid one.
   *
   * @param {string} user @param {Map<string, ChainRow> | undefined} rows Stored chains, in a large group. @param {number} [maxAge]
   */
  async #chainOf(user, rows, maxAge) {
    const refused = this.#refused.get(user);
    if (refused && Math.abs(Date.now() - refused.at) < REFUSED_AGAIN) throw refused.error;
    try {
      const chain = await (rows && !refused
        ? this.#directory.devicesOfMember(user, rows, maxAge)
        : this.#directory.devices(user, refused ? 0 : maxAge));
      this.#refused.delete(user);
      return chain;
    } catch (error) {
      if (isAboutChain(error)) this.#refused.set(user, { error, at: Date.now() });
      throw error;
    }
  }

  /**
   * @param {Conv} conv @param {number} [maxAge] Age from which the device chains are loaded again.
   * @param {boolean} [isNew] Whether a new MLS group needs them. Then this age holds for large groups, too.
   * @returns {Promise<Audience>}
   */
  async of(conv, maxAge, isNew) {
    return this.#ofGroup(await this.groupOf(conv), maxAge, isNew);
  }

  /** Returns the users without whom a new group could be encrypted, because they have no keys. @param {string[]} users @param {number} maxAge */
  async keylessAmong(users, maxAge) {
    try {
      const { isForSome, keyless = [] } = await this.#ofGroup({ users, isEncrypted: true }, maxAge);
      return isForSome ? keyless : [];
    } catch (error) {
      // Such a group refuses its messages.
      if (isAboutChain(error)) return [];
      throw error;
    }
  }

  /** @param {Group} group @param {number} [maxAge] @param {boolean} [isNew] @returns {Promise<Audience>} */
  async #ofGroup(group, maxAge, isNew) {
    const { user: me, keys, state } = this.#device;
    const { reason, reasonCode } = state.peek();
    const failure = reason === undefined ? undefined : { reason, reasonCode };
    /** @type {Audience} */
    const audience = { ...group, devices: new Map(), newKeys: [], held: [] };
    // Without keys, this browser cannot check any chain. Other devices of the user may still encrypt.
    if (!keys) return { ...audience, ...failure, isOpen: !(await this.#directory.served(me)).length };
    let isActive = false;
    const open = (/** @type {Cause} */ cause) => ({ ...audience, ...cause, isOpen: true });
    if (audience.users.length > DEVICES) return open(TOO_MANY);
    /** @type {string[]} */
    const without = [];
    /** Errors of invalid chains. They cost only their users, and never lead to clear text. @type {unknown[]} */
    const errors = [];
    const rows = audience.users.length < LARGE ? undefined : await this.#directory.rows();
    await Promise.all(
      audience.users.map(async (user) => {
        await step();
        let chain;
        try {
          chain = await this.#chainOf(user, rows, rows && !isNew ? undefined : maxAge);
        } catch (error) {
          if (user === me || !isAboutChain(error)) throw error;
          return void errors.push(error);
        }
        for (const [device, key] of chain?.active ?? [])
          if (!isShared(key) && !isSpare(device)) audience.devices.set(`${user}/${device}`, key);
        if (!chain?.active.size) without.push(user);
        if (chain?.isNew && user !== me) audience.newKeys.push(user);
        if (user === me) isActive = this.#device.isIn(chain);
        if (chain?.isHeld && user !== me) audience.held.push(user);
      }),
    );
    const others = without.filter((user) => user !== me);
    const hasOthers = others.length + errors.length < audience.users.length - 1;
    if (errors.length && !hasOthers) throw errors[0];
    if (others.length) {
      const isForSome = isActive && (hasOthers || audience.isEncrypted) && audience.devices.size <= DEVICES;
      return { ...open(withoutKeys(others)), isForSome, keyless: others };
    }
    if (without.length) return open(failure ?? NO_KEYS);
    if (audience.devices.size > DEVICES) return open(TOO_MANY);
    if (isActive) return audience;
    return { ...audience, ...(failure ?? NOT_APPROVED) };
  }
}

/** @param {unknown} error */
const isAboutChain = (error) => error instanceof SealError && error.reasonCode === "seal_forged_chain";

/** Returns the first names of a list. @param {readonly string[]} users */
export const namesOf = (users) =>
  [...users].sort().slice(0, NAMES).join(", ") + (users.length > NAMES ? ` and ${users.length - NAMES} others` : "");
