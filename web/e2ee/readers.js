// Readers of a conversation: the devices for which messages are encrypted.

import { accessOf, isWriter } from "./bot-chains.js";
import { isSpare } from "./device-chain.js";
import { withRetry } from "./device-directory.js";
import { SealError } from "./error.js";
import { SIZE_LIMITS, sizeOf } from "./group-size.js";
import { DEVICES_MAX, isShared } from "./public-account.js";

/** @import { Conv } from "../client/rookery.js" */
/** @import { Devices, Directory } from "./device-directory.js" */
/** @import { SizeLimits } from "./group-size.js" */
/** @import { OwnDevice } from "./own-device.js" */
/** @import { SealReasonCode } from "./seal.js" */
/**
 * Readers of a conversation.
 *
 * @typedef {object} Audience
 * @property {string[]} users Members, without other users who only write in a group.
 * @property {Map<string, string>} devices Active devices of the users: `USER/DEVICE` and their signature keys.
 * @property {string[]} newKeys Users whose keys have changed unexpectedly.
 * @property {string[]} held Those of them whose earlier keys were compared. Nothing is sent to them.
 * @property {string} [reason] Reason why messages cannot be encrypted.
 * @property {SealReasonCode} [reasonCode]
 * @property {boolean} [isOpen] Whether messages are then sent as they are, if the conversation was never encrypted.
 * @property {boolean} [isForSome] Whether some members of a group have no keys. If the group was encrypted before, messages
 *   are encrypted for the others.
 * @property {boolean} [isEncrypted] Whether a group is encrypted, even if this device has seen no encrypted message in it.
 * @property {Record<string, "write" | "read">} [bots] Access of the other members who are bots.
 * @property {string[]} [keyless] Members without keys.
 * @property {boolean} [needsChoice] Whether a large group stays clear text until an admin encrypts it.
 */

/**
 * Members of a conversation. `isChosen`: whether the nodes know the group as encrypted, or this user has chosen that as an admin.
 *
 * @typedef {Pick<Audience, "users" | "isEncrypted"> & { isAdmin?: boolean, isChosen?: boolean }} Group
 */
/**
 * Facts about the groups of this device.
 *
 * @typedef {object} Groups
 * @property {(conv: Conv) => number} versionOf Returns another number after each change of a group.
 * @property {(conv: Conv, members: readonly string[]) => Promise<boolean>} isBegun Whether the user or the program has chosen
 *   the encryption of a group.
 * @property {(conv: Conv) => Promise<string[]>} removedFrom Returns the users whose last event is a removal.
 * @property {(conv: Conv) => Promise<boolean>} hasInvitation Whether this device has sent or opened an invitation in a group.
 */

/** Users from which on the device chains of a group are loaded in the background. */
const LAZY_FROM = 32;
/** Time after which a refused chain is loaded again, in milliseconds. */
const REFUSED_AGAIN = 10_000;
/** Members without a chain whose profiles are read. A large group can have hundreds of them. */
const PROFILES_MAX = 16;
/** Users that a reason names. */
const NAMES = 3;

/** @typedef {Pick<Audience, "reason" | "reasonCode">} Cause */

/** @type {Cause} */
export const TOO_MANY = {
  reasonCode: "seal_too_many_devices",
  reason: `conversations with more than ${SIZE_LIMITS.large} devices cannot be encrypted`,
};
/** @type {Cause & Pick<Audience, "needsChoice">} */
const NOT_CHOSEN = {
  reasonCode: "seal_too_many_devices",
  reason: `a group with more than ${SIZE_LIMITS.usual} devices is encrypted only if an admin chooses that`,
  needsChoice: true,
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
  #groups;
  #limits;
  /**
   * Descriptions of groups, with the number of changes at that time.
   *
   * @type {Map<Conv, { version: number, group: Promise<Group> }>}
   */
  #members = new Map();
  /** Users whose chains were refused at the last look. @type {Map<string, { error: unknown, at: number }>} */
  #refused = new Map();
  /** Whether the profiles of users without keys name bots that only write. @type {Map<string, boolean>} */
  #announced = new Map();

  /** @param {OwnDevice} device @param {Directory} directory @param {Groups} groups @param {SizeLimits} [limits] */
  constructor(device, directory, groups, limits = SIZE_LIMITS) {
    this.#device = device;
    this.#directory = directory;
    this.#groups = groups;
    this.#limits = limits;
  }

  /** Changes of groups may have been missed. */
  disconnected() {
    this.#members.clear();
  }

  /** @param {Conv} conv @param {boolean} [isChoice] As for `of`. @returns {Promise<Group>} */
  async groupOf(conv, isChoice) {
    const { user } = this.#device;
    if (conv[0] !== "g") return { users: [...new Set([user, conv.slice(2)])] };
    const version = this.#groups.versionOf(conv);
    let members = this.#members.get(conv);
    if (members?.version !== version) {
      const group = withRetry(() => this.#directory.call("GET /v1/groups/{group}", { group: conv.slice(2) })).then(
        (answer) => ({
          users: answer.members.map((member) => member.user),
          isEncrypted: answer.encrypted,
          isAdmin: answer.members.some((member) => member.user === user && member.role === "admin"),
        }),
      );
      // The caller gets the error, and the next call makes another attempt.
      group.catch(() => this.#members.delete(conv));
      members = { version, group };
      this.#members.set(conv, members);
    }
    const { users: listed, isEncrypted, isAdmin } = await members.group;
    const removed = new Set(await this.#groups.removedFrom(conv));
    const users = listed.filter((each) => !removed.has(each));
    const isBegun = !isEncrypted && (isChoice || (await this.#groups.isBegun(conv, users)));
    return { users, isAdmin, isEncrypted: isEncrypted || isBegun, isChosen: isEncrypted || (isBegun && isAdmin) };
  }

  /**
   * Returns the chains of users, and the errors of the invalid ones. Those cost only their users, and never lead to clear text.
   *
   * @param {readonly string[]} users @param {number} [maxAge] @param {boolean} [isNew] As for `of`.
   */
  async #chainsOf(users, maxAge, isNew) {
    const isLazy = users.length >= LAZY_FROM;
    /** @type {Map<string, unknown>} */
    const errors = new Map();
    for (const [user, { error, at }] of this.#refused)
      if (Math.abs(Date.now() - at) < REFUSED_AGAIN && users.includes(user)) errors.set(user, error);
    const asked = users.filter((user) => !errors.has(user));
    const maxAgeOf = (/** @type {string} */ user) =>
      this.#refused.has(user) ? 0 : isLazy && !isNew ? undefined : maxAge;
    /** @type {Map<string, Devices | undefined>} */
    const chains = new Map();
    for (const [i, result] of (await this.#directory.devicesOfAll(asked, maxAgeOf, isLazy)).entries()) {
      if (result.status === "fulfilled") {
        this.#refused.delete(asked[i]);
        chains.set(asked[i], result.value);
      } else if (isAboutChain(result.reason)) {
        this.#refused.set(asked[i], { error: result.reason, at: Date.now() });
        errors.set(asked[i], result.reason);
      } else throw result.reason;
    }
    return { chains, errors };
  }

  /**
   * @param {Conv} conv @param {number} [maxAge] Age from which the device chains are loaded again.
   * @param {boolean} [isNew] Whether a new MLS group needs them. Then this age holds for large groups, too.
   * @param {boolean} [isChoice] Whether to answer as if the user had chosen the encryption of the group.
   * @returns {Promise<Audience>}
   */
  async of(conv, maxAge, isNew, isChoice) {
    const { users, isEncrypted, isChosen } = await this.groupOf(conv, isChoice);
    // A lock that only this device has shown must not end the messages of older clients.
    const mayBeLarge = async () => isChosen || this.#groups.hasInvitation(conv);
    return this.#ofGroup({ users, isEncrypted, isDirect: conv[0] !== "g" }, mayBeLarge, maxAge, isNew);
  }

  /** Returns the users without whom a new group could be encrypted, because they have no keys. @param {string[]} users @param {number} maxAge */
  async keylessAmong(users, maxAge) {
    try {
      const {
        isForSome,
        keyless = [],
        bots = {},
      } = await this.#ofGroup({ users, isEncrypted: true }, async () => false, maxAge);
      // A group with a writer is encrypted in any case.
      return isForSome && !Object.values(bots).includes("write") ? keyless : [];
    } catch (error) {
      // Such a group refuses its messages.
      if (isAboutChain(error)) return [];
      throw error;
    }
  }

  /** Returns the size of a group of these users. @param {readonly string[]} users @param {number} maxAge */
  async sizeOf(users, maxAge) {
    if (users.length * DEVICES_MAX <= this.#limits.usual) return "usual";
    const { chains } = await this.#chainsOf(users, maxAge, true);
    for (const user of await this.#writersIn(chains)) chains.delete(user);
    return sizeOf(users.length, readingDevices(chains).size, this.#limits);
  }

  /**
   * Returns the other members who only write. A bot is a member before it has a chain, and must not cause clear text meanwhile.
   * Its profile decides until then, which gives nobody a key.
   *
   * @param {Map<string, Devices | undefined>} chains
   */
  async #writersIn(chains) {
    const others = [...chains.keys()].filter((user) => user !== this.#device.user);
    const keyless = others.filter((user) => !chains.get(user)).slice(0, PROFILES_MAX);
    const areAnnounced = await Promise.all(keyless.map((user) => this.#isAnnouncedWriter(user)));
    const announced = keyless.filter((_, i) => areAnnounced[i]);
    return new Set([...others.filter((user) => isWriter(chains.get(user))), ...announced]);
  }

  /** @param {string} user */
  async #isAnnouncedWriter(user) {
    if (!this.#announced.has(user)) {
      const profile = await withRetry(() => this.#directory.call("GET /v1/users/{user}/profile", { user })).catch(
        // The nodes show no profile of a deleted account.
        (error) => (error.retry ? Promise.reject(error) : {}),
      );
      this.#announced.set(user, Object(profile).bot?.access === "write");
    }
    return this.#announced.get(user);
  }

  /**
   * @param {Group & { isDirect?: boolean }} group
   * @param {() => Promise<boolean>} mayBeLarge Whether the group is encrypted also if it is large.
   * @param {number} [maxAge] @param {boolean} [isNew] @returns {Promise<Audience>}
   */
  async #ofGroup({ isDirect, ...group }, mayBeLarge, maxAge, isNew) {
    const { user: me, keys, state } = this.#device;
    const { users } = group;
    const { reason, reasonCode } = state.peek();
    const failure = reason === undefined ? undefined : { reason, reasonCode };
    /** @type {Audience} */
    const audience = { ...group, devices: new Map(), newKeys: [], held: [] };
    // Without keys, this browser cannot check any chain. Other devices of the user may still encrypt.
    if (!keys) return { ...audience, ...failure, isOpen: !(await this.#directory.served(me)).length };
    const open = (/** @type {Cause} */ cause) => ({ ...audience, ...cause, isOpen: true });
    if (users.length > this.#limits.usual && !(await mayBeLarge())) return open(NOT_CHOSEN);
    const { chains, errors } = await this.#chainsOf(users, maxAge, isNew);
    if (errors.has(me)) throw errors.get(me);
    audience.newKeys = [...chains.keys()].filter((user) => user !== me && chains.get(user)?.isNew);
    const writers = isDirect ? new Set() : await this.#writersIn(chains);
    for (const [user, chain] of chains) {
      const access = writers.has(user) ? "write" : accessOf(chain);
      if (access && user !== me) audience.bots = { ...audience.bots, [user]: access };
    }
    for (const user of writers) chains.delete(user);
    const contacts = [...chains.keys()].filter((user) => user !== me);
    audience.users = users.filter((user) => !writers.has(user));
    audience.devices = readingDevices(chains);
    audience.held = contacts.filter((user) => chains.get(user)?.isHeld);
    const keyless = contacts.filter((user) => !chains.get(user)?.active.size);
    const hasOthers = keyless.length + errors.size < audience.users.length - 1;
    if (errors.size && !hasOthers) throw [...errors.values()][0];
    const size = sizeOf(users.length, audience.devices.size, this.#limits);
    if (size === "too-large") return open(TOO_MANY);
    if (size === "large" && !(await mayBeLarge())) return open(NOT_CHOSEN);
    // Clear text would break the promise that a writer reads nothing.
    if (writers.size || (!isDirect && isWriter(chains.get(me)))) audience.isEncrypted = true;
    // A node that calls an account deleted must not cause clear text.
    if (keyless.length && keyless.every((user) => chains.get(user)?.isEnded)) audience.isEncrypted = true;
    const isActive = chains.has(me) && this.#device.isIn(chains.get(me));
    if (keyless.length)
      return { ...open(withoutKeys(keyless)), isForSome: isActive && (hasOthers || audience.isEncrypted), keyless };
    if (chains.has(me) && !chains.get(me)?.active.size) return open(failure ?? NO_KEYS);
    return isActive ? audience : { ...audience, ...(failure ?? NOT_APPROVED) };
  }
}

/** Returns the devices that read messages, with their keys. @param {Map<string, Devices | undefined>} chains */
function readingDevices(chains) {
  /** @type {Map<string, string>} */
  const devices = new Map();
  for (const [user, chain] of chains) {
    for (const [device, key] of chain?.active ?? [])
      if (!isShared(key) && !isSpare(device)) devices.set(`${user}/${device}`, key);
  }
  return devices;
}

/** @param {unknown} error */
const isAboutChain = (error) => error instanceof SealError && error.reasonCode === "seal_forged_chain";

/** Returns the first names of a list. @param {readonly string[]} users */
export const namesOf = (users) =>
  [...users].sort().slice(0, NAMES).join(", ") + (users.length > NAMES ? ` and ${users.length - NAMES} others` : "");
