// Links for others: `/chat/#u:ann` opens a conversation with a person, and `/chat/#join/SECRET` joins a group. Secrets are
// kept on the device that created them.

import { emit } from "../ui/element.js";
import { ask } from "../ui/sheet.js";
import { copy, toast } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */

/** @param {string} secret */
export function inviteAddress(secret) {
  return new URL(`/chat/#join/${secret}`, location.href).href;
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
export async function shareLink(link) {
  await navigator.share(link).catch((error) => {
    // The browser also rejects when the user closes its dialog.
    if (error.name !== "AbortError") console.warn("cannot share a link:", error);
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
    // For a member, this request changes nothing. It fails if the secret is out of date.
    await chat.ask("group.join", { secret });
  } catch (error) {
    if (/** @type {{ code?: string }} */ (error).code !== "not_found") return secret;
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

/** Removes the secrets of all users from this device. */
export function forgetInvites() {
  for (const key of Object.keys(localStorage)) if (key.startsWith("invite:")) localStorage.removeItem(key);
}

/**
 * Joins groups by the links that are opened in this tab. A link that was opened before signing in waits until then.
 *
 * @param {Chat} chat
 */
export function followInvites(chat) {
  let secret = "";
  let asking = false;
  const take = () => {
    const found = /^#join[/=]([\w-]+)$/.exec(location.hash);
    if (found?.[1]) {
      secret = found[1];
      // The secret does not stay in the address, where others could see it.
      history.replaceState(history.state, "", location.pathname);
    }
    join();
  };
  const join = async () => {
    if (!secret || asking || !chat.me.value || chat.link.value.state !== "live") return;
    asking = true;
    const choices = [{ value: "join", label: t("Join") }];
    const text = t("Members will see your name and can write to you.");
    const answer = await ask({ title: t("You are invited to a group"), text, choices });
    const invited = secret;
    secret = "";
    asking = false;
    if (!answer) return;
    try {
      const { conv } = await chat.joinGroup(invited);
      emit(document.body, "open-talk", { conv });
    } catch (error) {
      toast(reason(/** @type {import("../../client/rookery.js").Refusal} */ (error)));
    }
  };
  addEventListener("hashchange", take);
  chat.link.subscribe(() => void join());
  take();
}

/** @param {import("../../client/rookery.js").Refusal} error */
function reason({ code, message }) {
  if (code === "not_found") return t("This invite link is no longer valid. Ask for another one.");
  if (code === "forbidden") return t("An admin has removed you from this group. Ask them to add you.");
  return code === "too_large" ? t("This group is full.") : message;
}
