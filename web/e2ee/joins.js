// Joins: lets the users who join a group share key generations. Each message still has exactly the members of its time as readers.

import { expiredGroupRows, streamsFor, userOf } from "./streams.js";

/** @import { MembershipRow } from "./earlier-messages/memberships.js" */
/** @import { Member } from "./mls.js" */
/** @import { GroupRow } from "./streams.js" */
/** @import { Vault } from "./vault.js" */

/** Number of additions that make a burst, and the time in which they happen, in milliseconds. */
const BURST_JOINS = 3;
const BURST_WITHIN = 300_000;

/**
 * Whether users keep joining a group, so that a new generation would soon lack the next one.
 *
 * @param {Vault} vault @param {string} conv @param {number} now Time of the cluster.
 */
export async function hasJoinBurst(vault, conv, now) {
  /** @type {MembershipRow[]} */
  const rows = await vault.all("memberships", conv);
  const recent = rows.filter(({ isMember, at }) => isMember && Math.abs(now - at) < BURST_WITHIN);
  return new Set(recent.map(({ at }) => at)).size >= BURST_JOINS;
}

/**
 * Returns the rows that end the generations in which an added user was before the addition: a returning user can have missed
 * their invitations. Later generations stay, although this device can get them before it handles the addition.
 *
 * @param {Vault} vault @param {string} me @param {{ conv: string, users: readonly string[], at: number }} addition
 */
export async function expiredByAddition(vault, me, { conv, users, at }) {
  /** @type {GroupRow[]} */
  const rows = (await Promise.all(streamsFor(conv, me).map((stream) => vault.all("groups", stream)))).flat();
  const earlier = rows.filter(({ since, replaced }) => since && since <= at && !replaced);
  /** @type {Member[][]} */
  const members = await Promise.all(earlier.map(({ group }) => vault.get("members", group.id)));
  return expiredGroupRows(earlier.filter((_, i) => members[i].some((member) => users.includes(userOf(member)))));
}
