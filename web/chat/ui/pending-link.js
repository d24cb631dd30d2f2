// Pending link: the link with a secret that this tab has opened and not finished. It survives a reload and a sign-in.
//
//   #invite/SECRET[/PROOF]  creates an account, and joins groups
//   #join/SECRET            joins a group, and creates an account if the server lets its admin invite
//   #reset/SECRET           replaces a forgotten password

import { listAddress, setListAddress } from "./layers.js";

/**
 * @typedef {object} PendingLink
 * @property {"invite" | "join" | "reset"} kind
 * @property {string} secret
 * @property {string} [proof] Part that compares the keys. It must reach no node.
 * @property {string} [user] User who has accepted the link, or whose registration was sent.
 * @property {string} [name] Name in that registration.
 * @property {boolean} [hasPassword] Whether that registration has a password.
 * @property {boolean} [staysInBrowser] Whether the user has declined the installation.
 */

const KEY = "pending-link";

/** Finds a link in an address or a pasted message. Ignores punctuation after it. @param {string} text @returns {PendingLink | undefined} */
export function parseLink(text) {
  const [, kind, secret, proof] =
    /#(invite|join|reset)[/=]([\w.-]*[\w-])(?:\/([\w-]+))?/.exec(text.replace(/%2f/gi, "/")) ?? [];
  return secret ? { kind: /** @type {PendingLink["kind"]} */ (kind), secret, proof } : undefined;
}

/** Returns the whole address of a link at this server. @param {PendingLink} link */
export const addressOf = ({ kind, secret, proof }) =>
  new URL(`/chat/#${[kind, secret, proof].filter(Boolean).join("/")}`, location.href).href;

/**
 * Returns the address of a link to this server in a pasted text. The secret of another server must not reach this one.
 *
 * @param {string} text
 */
export function pastedAddress(text) {
  const word = text.split(/\s/).find((each) => each.toLowerCase().includes(`//${location.host}/`));
  const rest = word?.replace(/%23/, "#").replace(/%3a/i, ":") ?? "";
  const [link, person] = [parseLink(rest), /#u:[\w.-]*[\w-]/.exec(rest)?.[0]];
  return link ? addressOf(link) : person && new URL(`/chat/${person}`, location.href).href;
}

/** Returns the link in the address, or else the one that was there before. @returns {PendingLink | undefined} */
export function pendingLink() {
  const stored = JSON.parse(sessionStorage.getItem(KEY) ?? "null") ?? undefined;
  const opened = parseLink(listAddress());
  if (!opened || (stored && addressOf(opened) === addressOf(stored))) return stored;
  sessionStorage.setItem(KEY, JSON.stringify(opened));
  return opened;
}

/** Records a step, in `link` and for the next reload. @param {PendingLink} link @param {Partial<PendingLink>} progress */
export function recordProgress(link, progress) {
  Object.assign(link, progress);
  if (pendingLink()?.secret === link.secret) sessionStorage.setItem(KEY, JSON.stringify(link));
}

/** Removes the secret from the address. Before the sign-in it stays, so that the user can change to another browser. */
export function hideLink() {
  if (parseLink(listAddress())) setListAddress("");
}

/** Forgets a link. One that was opened later stays. @param {PendingLink} link */
export function finishLink(link) {
  if (pendingLink()?.secret !== link.secret) return;
  hideLink();
  sessionStorage.removeItem(KEY);
}
