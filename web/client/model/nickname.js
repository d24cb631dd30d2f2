// Nicknames: the user's own names for other users, and the merge of the changes of the user's devices. Pure rules.

/**
 * Nickname of one user. An empty `name` records a removal, so that an older copy cannot bring the name back.
 *
 * @typedef {object} Nickname
 * @property {string} user
 * @property {string} name
 * @property {number} at Time of the change, by the cluster's clock.
 * @property {boolean} [isLocal] Whether this device has made the change, and so has to tell the others.
 */

/** Kind of the encrypted message that tells the user's other devices. */
export const NICKNAMES = ".nicknames";
/** Longest nickname, in characters. */
export const NICKNAME_MAX = 64;

const VISIBLE = /[^\s\u2800\p{Default_Ignorable_Code_Point}]/u;

/** Returns a nickname without control characters and surplus spaces. Empty if nothing of it is visible. @param {string} name */
function cleanNickname(name) {
  const text = [...name.replace(/[\s\p{Cc}]+/gu, " ").trim()].slice(0, NICKNAME_MAX).join("").trim();
  return VISIBLE.test(text) ? text : "";
}

/** Reads a nickname from another device or from the backup. Undefined if it is damaged. @param {unknown} value @returns {Nickname | undefined} */
export function readNickname(value) {
  const { user, name, at } = Object(value);
  const isValid = typeof user === "string" && /^[\w.-]{1,64}$/.test(user) && typeof name === "string";
  return isValid && Number.isSafeInteger(at) ? { user, name: cleanNickname(name), at } : undefined;
}

/** Whether a change replaces another one. All devices decide alike, in any order. @param {Nickname} next @param {Nickname} [old] */
export const replacesNickname = (next, old) => !old || next.at > old.at || (next.at === old.at && next.name > old.name);

/** Returns the field `nickname` of a person. It is missing without one. @param {ReadonlyMap<string, Nickname>} table @param {string} user */
export function nicknameField(table, user) {
  const nickname = table.get(user)?.name;
  return nickname ? { nickname } : {};
}
