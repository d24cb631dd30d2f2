// Account text: short descriptions of accounts and their devices.

import { dateAndTime, duration } from "../format.js";

/** @import { Account, Device } from "./answers.js" */

const STATES = { active: "Active", locked: "Locked", deleted: "Deleted" };
export const LOGINS = { password: "Password", passkey: "Passkey", issuer: "Identity provider", token: "Token" };

/** @param {Account} account */
export const stateOf = ({ state, erased_at: end }) => (end ? `Closed, deleted on ${dateAndTime(end)}` : STATES[state]);

/** @param {Account} account */
export const inviterOf = ({ invited_by: by }) => (by ? `@${by}` : by === "" ? "An operator" : "Not recorded");

/** Returns the names that identify an account. Everybody can choose any display name. @param {Account} account */
export const addresses = ({ user, mail }) => (mail ? `@${user} · ${mail}` : `@${user}`);

/** Describes the latest activity of some devices. @param {Device[]} devices */
export function activity(devices) {
  if (devices.length === 0) return "No device";
  if (devices.some(({ connected }) => connected)) return "Online";
  return `Seen ${duration(Date.now() - Math.max(...devices.map(({ last_seen_ms }) => last_seen_ms)))} ago`;
}
