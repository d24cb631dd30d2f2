// Audiences: the conversation and the readers for which the user has encrypted a message. Only such a record lets a device send
// a stored message to another user, because a node chooses the conversation under which a message arrives.
//
// Messages with the same readers share a record, and name it by its id. No node and no other user knows an id, so none can make a
// message of their own look recorded.

import { hashOf } from "../encoding.js";
import { userOf } from "../streams.js";

/** @import { Devices, Directory } from "../device-directory.js" */
/** @import { Member } from "../mls.js" */
/** @import { OwnDevice } from "../own-device.js" */
/** @import { Change, Vault } from "../vault.js" */
/**
 * Record, as the vault, the backup and an answer have it. Each reader has the id of the chain, or a key of it if this device has not
 * known the chain. The value is empty for a member without keys.
 *
 * @typedef {{ audience: string, conv: string, readers: Record<string, string> }} AudienceRecord
 */

const TABLE = "audiences";
/** Length of the ids of records and chains, in hexadecimal digits. */
const ID_LENGTH = 32;

/** @param {Pick<Devices, "chain">} devices */
const chainIdOf = async ({ chain }) => (await hashOf(chain[0])).slice(0, ID_LENGTH);

/** Whether a record names the present chain of a reader. A fork can be that of a removed device. @param {string} recorded @param {Devices} [chain] */
export const isRecordedChain = async (recorded, chain) =>
  !!chain && !chain.isFork && (chain.all.has(recorded) || recorded === (await chainIdOf(chain)));

/** Returns all records of a device. @param {Vault} vault @returns {Promise<AudienceRecord[]>} */
export const allAudiences = (vault) => vault.all(TABLE);

/** @param {Vault} vault @param {string} id @returns {Promise<AudienceRecord | undefined>} */
export const findAudience = (vault, id) => vault.get(TABLE, id);

/** Stores the valid records of a backup, or of another device of the user. @param {Vault} vault @param {readonly unknown[]} values */
export async function takeAudiences(vault, values) {
  const changes = values.flatMap((value) => {
    const { audience, conv, readers } = Object(value);
    const isValid = [audience, conv, ...Object.values(Object(readers))].every((text) => typeof text === "string");
    return isValid ? { table: TABLE, key: audience, row: { audience, conv, readers: Object(readers) } } : [];
  });
  if (changes.length) await vault.write(changes);
}

export class Audiences {
  #device;
  #directory;
  /** Record for the last MLS group of each conversation. @type {Map<string, { group: string, record: AudienceRecord }>} */
  #last = new Map();

  /** @param {Pick<OwnDevice, "user" | "keys">} device @param {Directory} directory */
  constructor(device, directory) {
    this.#device = device;
    this.#directory = directory;
  }

  /**
   * Returns the id of the record for a message, and the rows to store with it.
   *
   * @param {Pick<Vault, "get">} vault
   * @param {{ conv: string, group: string, members?: readonly Member[], users?: readonly string[] }} message `group`: id of its MLS
   *   group. `members`: those of a group that is not stored yet. `users`: readers, also those without keys.
   * @returns {Promise<{ id: string, changes: Change[] }>}
   */
  async record(vault, { conv, group, members, users = [] }) {
    let last = this.#last.get(conv);
    if (last?.group !== group) {
      last = { group, record: await this.#create(conv, members ?? (await vault.get("members", group)), users) };
      this.#last.set(conv, last);
    }
    const { audience: id } = last.record;
    return { id, changes: (await vault.get(TABLE, id)) ? [] : [{ table: TABLE, key: id, row: last.record }] };
  }

  /** @param {string} conv @param {readonly Member[]} members @param {readonly string[]} users @returns {Promise<AudienceRecord>} */
  async #create(conv, members, users) {
    const { user: me, keys } = this.#device;
    const rows = await this.#directory.rows();
    const values = new Map(users.map((user) => [user, ""]));
    for (const member of members) {
      const row = rows.get(userOf(member));
      // The stored chain can be newer than the keys of the group.
      if (row?.chain.some((entry) => entry.includes(` ed25519:${member.key}\n`)))
        values.set(row.user, await chainIdOf(row));
      else if (!values.get(userOf(member))) values.set(userOf(member), member.key);
    }
    // A reader without key packages has no device in the group, but has a chain.
    for (const [user, value] of values) {
      const row = !value && rows.get(user);
      if (row && !row.isEnded) values.set(user, await chainIdOf(row));
    }
    values.delete(me);
    const readers = Object.fromEntries([...values].sort(([a], [b]) => (a < b ? -1 : 1)));
    const hash = await hashOf(`rookery audience 1\n${keys.privateKey}\n${JSON.stringify([conv, readers])}`);
    return { audience: hash.slice(0, ID_LENGTH), conv, readers };
  }
}
