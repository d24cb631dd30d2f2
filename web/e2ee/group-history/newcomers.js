// Newcomers: the members to whom this device may send a history, and its progress. Only an action of the user on this device agrees.

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Row } from "../../client/encryption-port.js" */
/** @import { Vault } from "../vault.js" */
/**
 * @typedef {object} Newcomer
 * @property {Conv} conv
 * @property {string} user
 * @property {"adding" | "offered" | "agreed" | "done"} state `adding`: the user's request is on its way. `offered`: the user
 *   must decide.
 * @property {number} since Time of the last change of `state`, on the clock of this device.
 * @property {number} [joinedAt] Start of the membership, on the cluster's clock.
 * @property {Pick<Row, "mid" | "n" | "seq">} [oldest] Last message of the sent parts.
 * @property {number} [length] Length of the sent parts, in characters.
 * @property {string[]} [erased] Erasures to pass on. Present from the first part on.
 */

/** Changes after which a newcomer gets no further part. @type {Partial<Newcomer>} */
export const FINISHED = { state: "done", oldest: undefined, length: undefined };

export class Newcomers {
  #vault;

  /** @param {Vault} vault */
  constructor(vault) {
    this.#vault = vault;
  }

  /** @param {Conv} [conv] Default: all groups. @returns {Promise<Newcomer[]>} */
  all(conv) {
    return this.#vault.all("newcomers", conv);
  }

  /** @param {Conv} conv @param {string} user @returns {Promise<Newcomer | undefined>} */
  get(conv, user) {
    return this.#vault.get("newcomers", [conv, user]);
  }

  /**
   * Changes a row. A finished one stays only for its erasures.
   *
   * @param {Conv} conv @param {string} user @param {(old?: Newcomer) => Partial<Newcomer> | false | undefined} changesOf
   */
  change(conv, user, changesOf) {
    return this.#vault.locked(async () => {
      const old = await this.get(conv, user);
      const changes = changesOf(old);
      if (!changes) return;
      const row = { ...old, conv, user, ...(changes.state && { since: Date.now() }), ...changes };
      const isKept = row.state !== "done" || row.erased;
      await this.#vault.write([{ table: "newcomers", key: [conv, user], row: isKept ? row : undefined }]);
    });
  }

  /** Sends no further part. @param {Conv} conv @param {string} user */
  finish(conv, user) {
    return this.change(conv, user, (old) => old && FINISHED);
  }

  /** Notes an erasure for those who may have got the message from this device. Below level 7, no node tells them. @param {Row} row */
  async erase({ conv, mid = "", at }) {
    for (const { user, joinedAt = 0 } of await this.all(conv)) {
      if (at <= joinedAt)
        await this.change(conv, user, (old) => old?.erased && { erased: [...old.erased, mid], since: Date.now() });
    }
  }
}
