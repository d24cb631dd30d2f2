// Memberships: the users who have lately joined or left a group, in the order of the log.
//
// A message is encrypted for the members that its sender knows. The nodes deliver it to the members at the time of its
// arrival, which can be days later. A user who has joined in between cannot decrypt it, but has a right to its content.

import { expiredGroupRows } from "../streams.js";

/** @import { Events } from "../../client/rookery.js" */
/** @import { ContentRow } from "../content-copies.js" */
/** @import { Change, Vault } from "../vault.js" */
/** Last change of a user's membership. @typedef {{ conv: string, user: string, isMember: boolean, at: number }} MembershipRow */

export class Memberships {
  #vault;
  #me;

  /** @param {Vault} vault @param {string} me */
  constructor(vault, me) {
    this.#vault = vault;
    this.#me = me;
  }

  /** Takes a change of a group from the log. @param {Events["group"]} event */
  async changed(event) {
    const { conv, at, by, change } = event;
    const isMember = change === "added";
    if (!isMember && change !== "removed" && change !== "left") return;
    const users = "users" in event && event.users ? event.users : [by];
    await this.#vault.locked(async () => {
      // This device gets no changes while its user is not a member.
      const outdated = users.includes(this.#me) ? await this.#of(conv) : [];
      /** @type {Change[]} */
      const changes = outdated.map(({ user }) => ({ table: "memberships", key: [conv, user] }));
      changes.push(
        ...users.map((user) => ({ table: "memberships", key: [conv, user], row: { conv, user, isMember, at } })),
      );
      // A returning user can be in the present MLS group, and have missed its invitation.
      if (isMember) changes.push(...expiredGroupRows(await this.#vault.all("groups", conv)));
      await this.#vault.write(changes);
    });
  }

  /**
   * An own message has its place in the log. Those who have joined before may ask for it. Only the first place counts: a node
   * could otherwise repeat old messages after it has added a member.
   *
   * @param {{ conv: string, mid: string }} message
   */
  async sent({ conv, mid }) {
    const joined = (await this.#of(conv)).filter(({ isMember }) => isMember).map(({ user }) => user);
    await this.#vault.locked(async () => {
      const { key } = (await this.#vault.get("mids", mid)) ?? {};
      /** @type {ContentRow | undefined} */
      const row = key && (await this.#vault.get("contents", key));
      if (row?.stream !== conv || !row.users || !row.awaitsPlace) return;
      const users = [...new Set([...row.users, ...joined])];
      await this.#vault.write([{ table: "contents", key, row: { ...row, users, awaitsPlace: false } }]);
    });
  }

  /** @param {string} conv @returns {Promise<MembershipRow[]>} */
  #of(conv) {
    return this.#vault.all("memberships", conv);
  }
}
