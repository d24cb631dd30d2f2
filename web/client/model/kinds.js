// Kinds of messages: the outer form of each, and who may send it. Pure rules.
//
// `docs/protocol/message-kinds.md` has the same table, and a test compares the two.

/**
 * Users who may send a kind. `posters`: members who can post. `controllers`: posters, unless the group keeps this for its admins.
 * `oneself`: a user to their own devices.
 *
 * @typedef {"members" | "posters" | "controllers" | "admins" | "oneself"} Senders
 */

/** Silent kinds with special rules. @type {ReadonlyMap<string, { senders?: Senders, isEncryptedOnly?: boolean }>} */
const KINDS = new Map([
  [".timer", { senders: "controllers" }],
  [".pin", { senders: "controllers" }],
  [".history", { senders: "admins", isEncryptedOnly: true }],
  [".shared", { senders: "admins", isEncryptedOnly: true }],
  [".press", { isEncryptedOnly: true }],
  [".answer", { isEncryptedOnly: true }],
  [".addressed", { isEncryptedOnly: true }],
  [".erase-request", { isEncryptedOnly: true }],
  [".nicknames", { senders: "oneself", isEncryptedOnly: true }],
  [".state", { senders: "oneself" }],
  [".delete", { senders: "oneself" }],
]);

/** Returns the kind that nodes see when a content is encrypted. @param {string} kind */
export const outerKindOf = (kind) => (kind[0] === "." ? ".mls" : "mls");

/** Whether a content may arrive in an outer kind. Nodes admit silent messages of all members. @param {string} kind @param {string} outer */
export const fitsInto = (kind, outer) => outer !== ".mls" || outerKindOf(kind) === outer;

/** Whether a kind is neither sent nor accepted as clear text. @param {string} kind */
export const isEncryptedOnly = (kind) => !!KINDS.get(kind)?.isEncryptedOnly;

/** @param {string} kind @returns {Senders} */
export const sendersOf = (kind) => KINDS.get(kind)?.senders ?? (kind[0] === "." ? "members" : "posters");

/** Settings of a group that restrict its members. @typedef {{ post?: "all" | "admins", control?: "all" | "admins" }} Restrictions */

/** Whether a role permits a kind in a group. @param {string} kind @param {"admin" | "member" | "gone"} role @param {Restrictions} group */
export const maySend = (kind, role, group) => isAmong(sendersOf(kind), role, group);

/** Whether a role permits starting a call. @param {"admin" | "member" | "gone"} role @param {Restrictions} group */
export const mayCall = (role, group) => isAmong("controllers", role, group);

/** @param {Senders} senders @param {"admin" | "member" | "gone"} role @param {Restrictions} group */
function isAmong(senders, role, { post, control }) {
  if (role === "gone" || senders === "oneself") return false;
  if (role === "admin" || senders === "members") return true;
  return post !== "admins" && (senders === "posters" || (senders === "controllers" && control !== "admins"));
}
