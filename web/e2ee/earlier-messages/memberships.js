// Memberships: the users who have lately joined or left a group, in the order of the log.
//
// A message is encrypted for the members that its sender knows. The nodes deliver it to the members at the time of its
// arrival, which can be days later. A user who has joined in between cannot decrypt it, but has a right to its content.

import { expiredGroupRows, streamsFor } from "../streams.js";
import { VaultBatch } from "../vault-batch.js";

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
      for (const stream of isMember ? streamsFor(conv, this.#me) : [])
        changes.push(...expiredGroupRows(await this.#vault.all("groups", stream)));
      await this.#vault.write(changes);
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

  /** @param {string} conv @returns {Promise<MembershipRow[]>} */
  #of(conv) {
    return this.#vault.all("memberships", conv);
  }
}
