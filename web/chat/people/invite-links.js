// Links for others: `/chat/#u:ann` opens a conversation with a person, and `ui/pending-link.js` lists those with a secret.
// Secrets are kept on the device that created them.

import { el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { addressOf, hideLink, pendingLink } from "../ui/pending-link.js";
import { signInOptions } from "../ui/sign-in-options.js";
import { copy, toastError } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */

/** @param {string} secret */
export function inviteAddress(secret) {
  return addressOf({ kind: "join", secret });
}

/** Opens the user's invitations if the server permits them, and shares the user's own link otherwise. @param {Chat} chat */
export async function inviteByLink(chat) {
  if ((await signInOptions()).invite === "users") emit(document.body, "open-sheet", { name: "invitations" });
  else await shareOwnLink(chat);
}

/** Returns the buttons that copy and share a link. @param {string} address */
export function linkButtons(address) {
  return el(
    "div",
    { class: "pair" },
    el(
      "button",
      { type: "button", class: "button primary", onclick: () => copyLink(address) },
      icon("copy"),
      t("Copy link"),
    ),
    "share" in navigator &&
      el(
        "button",
        { type: "button", class: "button", onclick: () => void shareLink({ url: address }) },
        icon("forward"),
        t("Share"),
      ),
  );
}

/**
 * Shares a link to a conversation with the user: with another app on a phone, else by the clipboard.
 *
 * @param {Chat} chat
 */
export async function shareOwnLink(chat) {
  const url = new URL(`/chat/#u:${chat.me.value?.user}`, location.href).href;
  if ("share" in navigator && matchMedia("(pointer: coarse)").matches) {
    await shareLink({ title: "Rookery", text: t("Chat with me on Rookery:"), url });
  } else await copyLink(url);
}

/** Offers a link to other apps. @param {ShareData} link */
async function shareLink(link) {
  await navigator.share(link).catch((error) => {
    // The browser also rejects when the user closes its dialog.
    if (error.name !== "AbortError") return copyLink(link.url ?? "");
  });
}

/** @param {string} address */
export async function copyLink(address) {
  await copy(
    address,
    t("Link copied"),
    t("The browser does not allow copying here. The link is {address}", { address }),
  );
}

/**
 * The cluster tells a secret only once. This device keeps it, so that its user can share the link again.
 *
 * @param {Chat} chat
 * @param {string} conv
 */
function storageKey(chat, conv) {
  return `invite:${chat.me.value?.user}:${conv}`;
}

/**
 * Secret of the link that was created here, if it still works. An admin may have replaced it on another device.
 *
 * @param {Chat} chat
 * @param {string} conv
 */
export async function storedInvite(chat, conv) {
  const secret = localStorage.getItem(storageKey(chat, conv)) ?? undefined;
  if (!secret) return undefined;
  try {
    await chat.call("POST /v1/groups/preview", { secret });
  } catch (error) {
    if (!/^(not_found|gone)$/.test(Object(error).code)) return secret;
    forgetInvite(chat, conv);
    return undefined;
  }
  return secret;
}

/**
 * @param {Chat} chat
 * @param {string} conv
 * @param {string | undefined} secret
 */
export function storeInvite(chat, conv, secret) {
  if (secret) localStorage.setItem(storageKey(chat, conv), secret);
}

/**
 * @param {Chat} chat
 * @param {string} conv
 */
export function forgetInvite(chat, conv) {
  localStorage.removeItem(storageKey(chat, conv));
}

/** Returns the links of the invitations that were created here, by their ids. @param {Chat} chat @returns {Record<string, string>} */
export function storedInvitations(chat) {
  return JSON.parse(localStorage.getItem(storageKey(chat, "invitations")) ?? "{}");
}

/** @param {Chat} chat @param {Record<string, string>} addresses */
export function storeInvitations(chat, addresses) {
  localStorage.setItem(storageKey(chat, "invitations"), JSON.stringify(addresses));
}

/** Removes the secrets of all users from this device. */
export function forgetInvites() {
  for (const key of Object.keys(localStorage)) if (key.startsWith("invite:")) localStorage.removeItem(key);
}

/**
 * Follows the links that are opened in this tab. A link that was opened before signing in waits until then.
 *
 * @param {Chat} chat
 */
export function followInvites(chat) {
  let isFollowing = false;
  const follow = async () => {
    const link = pendingLink();
    if (!link || chat.link.value.state !== "live") return;
    hideLink();
    if (isFollowing) return;
    isFollowing = true;
    try {
      await (await import("./link-follower.js")).followLink(chat, link);
    } finally {
      isFollowing = false;
    }
    // Another link may have been opened meanwhile.
    await follow();
  };
  addEventListener("open-address", () => follow().catch(toastError));
  chat.link.subscribe(({ isErased }) => {
    if (isErased) forgetInvites();
    follow().catch(toastError);
  });
}
