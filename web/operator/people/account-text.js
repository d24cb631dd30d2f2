// Account text: short descriptions of accounts and their devices.

import { duration } from "../format.js";

/** @import { Account, Device } from "./answers.js" */

export const STATES = { active: "Active", locked: "Locked", deleted: "Deleted" };
export const LOGINS = { password: "Password", passkey: "Passkey", issuer: "Identity provider", token: "Token" };

/** Returns the names that identify an account. Everybody can choose any display name. @param {Account} account */
export const addresses = ({ user, mail }) => (mail ? `@${user} · ${mail}` : `@${user}`);

/** Describes the latest activity of some devices. @param {Device[]} devices */
export function activity(devices) {
  if (devices.length === 0) return "No device";
  if (devices.some(({ connected }) => connected)) return "Online";
  return `Seen ${duration(Date.now() - Math.max(...devices.map(({ last_seen_ms }) => last_seen_ms)))} ago`;
}
