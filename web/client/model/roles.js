// Roles: the admins and former members of a group, as of a position in the log. Pure rules.
//
// A message is judged once, when it arrives, so a later change of a role changes no verdict. Unknown roles permit everything.

import { maySend, sendersOf } from "./kinds.js";
import { claimsAdmin } from "./poll.js";
import { TIMER } from "./timer.js";

/** @import { Events } from "../rookery.js" */
/** @import { Row } from "./row.js" */

/**
 * @typedef {object} Roles
 * @property {number} n Position from which on the roles hold.
 * @property {string[]} [admins] Missing while the roles are unknown.
 * @property {"all" | "admins"} [post]
 * @property {"all" | "admins"} [control]
 * @property {string[]} [former] Users whose last event is a removal, the newest last.
 * @property {string[]} [refused] Ids of refused messages, the newest last. The history and other devices can bring them again.
 */

/** Number of former members, and of refused messages, that a group remembers. */
const LIST_MAX = 256;

/** Returns the roles after missed events. @param {Roles} [roles] @returns {Roles} */
export const forgotten = (roles) => ({ n: 0, ...(roles?.refused && { refused: roles.refused }) });

/**
 * Returns the roles after a change of the group.
 *
 * @param {Roles | undefined} roles @param {Events["group"]} event
 * @param {{ n: number, me: string, isRestored: boolean }} context `isRestored`: the event is older than a restore, which can
 *   have brought a removed user back.
 * @returns {Roles}
 */
export function rolesAfter(roles, event, { n, me, isRestored }) {
  const { change, by, user, role, post, control, users = change === "left" ? [by] : [] } = Object(event);
  if (change === "created") return { ...forgotten(roles), n, admins: [by], post: "all", control: "all" };
  // A user gets no changes while outside the group.
  if (users.includes(me)) return { ...forgotten(roles), n };
  const named = new Set(change === "role" ? [user] : users);
  const without = (/** @type {string[]} */ list = []) => list.filter((each) => !named.has(each));
  const hasLeft = change === "removed" || change === "left";
  const next = { ...roles, n, former: [...without(roles?.former), ...(hasLeft && !isRestored ? users : [])] };
  next.former = next.former.slice(-LIST_MAX);
  if (next.admins && (hasLeft || change === "role"))
    next.admins = [...without(next.admins), ...(role === "admin" ? [user] : [])];
  return { ...next, ...(post && { post }), ...(control && { control }) };
}

/** Whether the roles permit a kind to a user. @param {Roles | undefined} roles @param {string} user @param {string} kind */
export function permits(roles, user, kind) {
  if (roles?.former?.includes(user)) return false;
  // Nodes judge visible kinds, and never by outdated roles.
  if (!roles?.admins || kind[0] !== ".") return true;
  return maySend(kind, roles.admins.includes(user) ? "admin" : "member", roles);
}

/** Whether the roles are known, and a user is none of the admins. @param {Roles | undefined} roles @param {string} user */
export const isNoAdmin = (roles, user) => !!roles?.admins && !roles.admins.includes(user);

/** Whether receivers judge a kind by the role of its sender. @param {string} kind */
export const needsRole = (kind) => kind[0] === "." && sendersOf(kind) !== "members";

/** Returns an unreadable row with the right of its sender, by which its content is judged later. @param {Roles | undefined} roles @param {Row} row @returns {Row} */
export const withRight = (roles, row) =>
  row.kind === ".mls" && (row.n ?? 0) > (roles?.n ?? 0) && !permits(roles, row.from, TIMER)
    ? { ...row, cannotPost: true }
    : row;

/** Whether a message counts. @param {Roles | undefined} roles @param {Row} row @param {boolean} isSameEra Whether its `n` is from the present log. */
export function admits(roles, row, isSameEra) {
  const { mid = "", n = 0, from, kind = "", cannotPost } = row;
  if (roles?.refused?.includes(mid) || (cannotPost && needsRole(kind))) return false;
  if (!isSameEra || n <= (roles?.n ?? 0)) return true;
  // Below level 6, nodes accept a false claim.
  return permits(roles, from, kind) && !(kind[0] === "." && claimsAdmin(row) && isNoAdmin(roles, from));
}

/** @param {Roles} roles @param {string} mid @returns {Roles} */
export const withRefusal = (roles, mid) => ({
  ...roles,
  refused: [...new Set([...(roles.refused ?? []), mid])].slice(-LIST_MAX),
});
