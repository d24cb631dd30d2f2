// Demonstration: invented accounts that the node offers, and a second window to chat with oneself.

import { t } from "../i18n/translation.js";
import { toast } from "../ui/toast.js";

/** @typedef {{ user: string, name: string, password: string }} Account */

/** Time for the list of accounts, in milliseconds. The sign-in page waits for it. */
const WAIT_MS = 3_000;
/** Public accounts: those that `rookery dev` offers. The list is part of the page, so that no answer of a node can extend it. */
const PUBLIC = { users: ["mia-keller", "leo-brandt"], password: "look around" };
/** Further invented people. No page offers their accounts, so they have no keys. */
const OTHERS = ["ana-ruiz", "tom-berger"];

/** Key in the storage of the browser. @param {string} user */
const storageKeyOf = (user) => `public-account ${user}`;

/** Records whether a sign-in uses the name and the published password of a public account. @param {{ user: string, password: string }} login */
export function recordLogin({ user, password }) {
  if (!PUBLIC.users.includes(user)) return;
  if (password === PUBLIC.password) localStorage.setItem(storageKeyOf(user), "yes");
  else localStorage.removeItem(storageKeyOf(user));
}

/** Whether this browser has signed in to the account as a visitor. Its device then needs no approval. @param {string} user */
export const isPublicAccount = (user) =>
  PUBLIC.users.includes(user) && localStorage.getItem(storageKeyOf(user)) !== null;

/** Whether a visitor sees an invented person, who may never have signed in. @param {string} user @param {string} other */
export const isInvented = (user, other) =>
  isPublicAccount(user) && (PUBLIC.users.includes(other) || OTHERS.includes(other));

/** Whether a visitor sees a group of invented people only. @param {string} user @param {readonly string[]} members */
export const isInventedGroup = (user, members) =>
  isPublicAccount(user) && members.every((member) => isInvented(user, member));

/** @returns {Promise<readonly Account[]>} Empty where there is no demonstration. */
export async function demoAccounts() {
  try {
    const answer = await fetch("demo.json", { signal: AbortSignal.timeout(WAIT_MS) });
    return answer.ok ? (await answer.json()).accounts : [];
  } catch {
    // The node is slow or unreachable. The sign-in form works without these accounts.
    return [];
  }
}

/** Login of the invented account that the address names: `#demo/tom`. */
export async function demoLogin() {
  const user = /^#demo\/(.+)/.exec(location.hash)?.[1];
  if (!user) return undefined;
  history.replaceState(null, "", location.pathname);
  const login = (await demoAccounts()).find((account) => account.user === user);
  if (login) recordLogin(login);
  return login;
}

/**
 * Offers the other invented account in a window beside this one.
 *
 * @param {string} user Account of this window.
 */
export async function offerOther(user) {
  const other = (await demoAccounts()).find((account) => account.user !== user);
  if (!other) return;
  const name = other.name.split(" ")[0];
  toast(t("Open {name} in a second window, and chat with yourself.", { name }), {
    label: t("Open"),
    run: () => {
      window.open(`#demo/${other.user}`, "_blank", `popup,width=440,height=${Math.min(820, screen.availHeight)}`);
    },
  });
}
