// Memberships: the users who have left a group, or have lately joined it, in the order of the log.
//
// A message is encrypted for the members that its sender knows. The nodes deliver it to the members at the time of its
// arrival, which can be days later. A user who has joined in between cannot decrypt it, but has a right to its content.
// A user whose last event is a removal gets no keys, whatever the nodes list.

import { UNBROKEN_LOG } from "../../client/encryption-port.js";
import { random, toHex } from "../encoding.js";
import { expiredByAddition } from "../joins.js";
import { VaultBatch } from "../vault-batch.js";

/** @import { Events } from "../../client/rookery.js" */
/** @import { ContentRow } from "../content-copies.js" */
/** @import { Change, Vault } from "../vault.js" */
/** @import { ChatPort, Data } from "../../client/encryption-port.js" */
/**
 * Last change of a user's membership. `seen`: time of this device then. `log`: result of `unbrokenLog` then.
 * `era`: that of the chat then.
 *
 * @typedef {{ conv: string, user: string, isMember: boolean, at: number, seen?: number, log?: string, era?: number }} MembershipRow
 */
/**
 * Returns more rows for the write that changes the memberships of these users. Runs under the lock of the vault, before that write.
 *
 * @typedef {(users: readonly string[]) => Promise<Change[]>} MoreRows
 */

/** Returns a value that stays until the chat misses events, or loses its data. @param {Data} data @returns {Promise<string>} */
export async function unbrokenLog(data) {
  const known = data.tables.self.get(UNBROKEN_LOG);
  const row = known ?? toHex(random(8));
  if (!known) await data.commit([{ table: "self", key: UNBROKEN_LOG, row }]);
  return row;
}

/** Returns the users whom a change is about, as its line names them. @param {Events["group"]} event */
export const usersOf = (event) => (event.change !== "left" && "users" in event && event.users) || [event.by];

export class Memberships {
  #data;
  #vault;
  #me;

  /** @param {ChatPort} chat @param {Vault} vault @param {string} me */
  constructor({ data }, vault, me) {
    this.#data = data;
    this.#vault = vault;
    this.#me = me;
  }

  /** Returns the last known change of each user. @param {string} conv @returns {Promise<MembershipRow[]>} */
  of(conv) {
    return this.#vault.all("memberships", conv);
  }

  /** Returns the users whose last known event is a removal. @param {string} conv */
  async removals(conv) {
    return new Map((await this.of(conv)).flatMap((row) => (row.isMember ? [] : [[row.user, row]])));
  }

  /** Returns those of them who cannot have come back by a missed event. @param {string} conv */
  async removed(conv) {
    const log = this.#data.tables.self.get(UNBROKEN_LOG);
    const rows = [...(await this.removals(conv)).values()];
    return rows.filter((row) => log && row.log === log && row.user !== this.#me).map(({ user }) => user);
  }

  /**
   * Takes a removal that the user has asked for on this device. Returns the users for whom it is news.
   *
   * @param {{ conv: string, users: string[], since: number }} request @param {number} at @param {MoreRows} more
   */
  async removedHere({ conv, users, since }, at, more) {
    const log = await unbrokenLog(this.#data);
    const { era } = this.#data;
    return this.#vault.locked(async () => {
      // Events can have overtaken the answer.
      const changed = (await this.of(conv)).filter(({ seen = 0 }) => seen >= since).map(({ user }) => user);
      const rest = users.filter((user) => !changed.includes(user));
      const rows = rest.map((user) => rowOf({ conv, user, isMember: false, at, log, era }));
      if (rest.length) await this.#vault.write([...rows, ...(await more(rest))]);
      return rest;
    });
  }

  /** Takes a change of a group from the log. @param {Events["group"]} event @param {MoreRows} more */
  async changed(event, more) {
    const { conv, at, change } = event;
    const isMember = change === "added";
    if (!isMember && change !== "removed" && change !== "left") return;
    const users = usersOf(event);
    const log = await unbrokenLog(this.#data);
    await this.#vault.locked(async () => {
      // This device gets no changes while its user is not a member.
      const outdated = !isMember && users.includes(this.#me) ? await this.of(conv) : [];
      /** @type {Change[]} */
      const changes = outdated.map(({ user }) => ({ table: "memberships", key: [conv, user] }));
      changes.push(...users.map((user) => rowOf({ conv, user, isMember, at, log, era: this.#data.era })));
      if (isMember) changes.push(...(await expiredByAddition(this.#vault, this.#me, { conv, users, at })));
      await this.#vault.write([...changes, ...(await more(users))]);
    });
  }

  /**
   * Own messages have their places in the log. Those who have joined before may ask for them. Only the first place counts: a node
   * could otherwise repeat old messages after it has added a member.
   *
   * @param {readonly { conv: string, mid: string }[]} messages
   */
  sent(messages) {
    return this.#vault.locked(async () => {
      const batch = new VaultBatch(this.#vault);
      const found = await Promise.all(messages.map(({ mid }) => batch.get("mids", mid)));
      const place = async (/** @type {string} */ conv, /** @type {string} */ key) => {
        /** @type {[MembershipRow[], ContentRow | undefined]} */
        const [memberships, row] = await Promise.all([
          batch.all("memberships", (each) => [each.conv, each.user], conv),
          batch.get("contents", key),
        ]);
        if (row?.stream !== conv || !row.users || !row.awaitsPlace) return;
        const joined = memberships.filter(({ isMember }) => isMember).map(({ user }) => user);
        const users = [...new Set([...row.users, ...joined])];
        await batch.write([{ table: "contents", key, row: { ...row, users, awaitsPlace: false } }]);
      };
      await Promise.all(messages.map(({ conv }, i) => found[i] && place(conv, found[i].key)));
      await batch.commit();
    });
  }
}

/** @param {MembershipRow} row @returns {Change} */
const rowOf = (row) => ({ table: "memberships", key: [row.conv, row.user], row: { ...row, seen: Date.now() } });
