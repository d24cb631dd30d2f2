// Spare actions: the steps and warnings that add a passkey to the backup, remove a spare key, or replace the backup.

import { confirmed } from "../account/confirmation.js";
import { addPasskey } from "../account/passkey-list.js";
import { derivePasskeySeed } from "../account/passkeys.js";
import { workingSpares } from "../encryption/passkey-rules.js";
import { isUnsaved } from "../encryption/recovery-state.js";
import { stalePasskeys } from "../encryption/stale-passkeys.js";
import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { ask } from "../ui/sheet.js";
import { hasPasskeyHere, signInOptions } from "../ui/sign-in-options.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Encryption } from "../../e2ee/seal.js" */

/**
 * Makes a spare key of a passkey that signs the user in. An account without a passkey gets one.
 *
 * @param {Chat} chat @param {Encryption} running @returns {Promise<"added" | "cancelled" | "unsupported">}
 */
export async function addPasskeySpare(chat, running) {
  return (await confirmed(chat, (password) => addConfirmed(chat, running, password)))?.result ?? "cancelled";
}

/** @param {Chat} chat @param {Encryption} running @param {string} [password] @returns {ReturnType<typeof addPasskeySpare>} */
async function addConfirmed(chat, running, password) {
  const credentials = await chat.call("GET /v1/passkeys", {});
  const created = hasPasskeyHere(credentials.passkeys, await signInOptions())
    ? {}
    : await addPasskey(chat, credentials, password);
  if (!created) return "cancelled";
  let { prf } = created;
  // Some authenticators derive nothing while they create a passkey.
  if (!prf) {
    const { domain, passkeys } = await chat.call("POST /v1/passkeys/challenge", { purpose: "login" });
    prf = await derivePasskeySeed(domain, passkeys);
  }
  if (!prf) return "unsupported";
  const before = running.spares.value.list;
  const name = await running.addSpare({ prf });
  if (before.some((spare) => spare.name === name))
    throw new Error(t("This passkey already opens your backup. You can add another one under Settings, Account."));
  return "added";
}

/** @param {Chat} chat @param {Encryption} running @param {string} name */
export async function removeSpare(chat, running, name) {
  const working = workingSpares(running.spares.value.list, stalePasskeys.value);
  const hasOther = working.some((spare) => spare.name !== name && !isUnsaved(spare));
  const text = hasOther
    ? t("It opens no new backup, and you cannot add it again. Make sure that you still have another code or passkey.")
    : t(
        "You have no other one, and you cannot add this one again. If you then lose your devices, you lose your chats.",
      );
  const choices = [{ value: "remove", label: t("Remove"), danger: true }];
  const isLast = running.spares.value.list.every((spare) => spare.name === name || !spare.kind);
  const content = isLast ? el("p", { class: "warning", text: t("This turns your backup off.") }) : undefined;
  if (await ask({ title: t("Remove this recovery method?"), text, content, choices }))
    await confirmed(chat, () => running.remove(name));
}

/** @param {Encryption} running */
export async function replaceBackup(running) {
  const text = t(
    "The new backup has only the chats on this device. You lose the messages that only the old backup has. Try to restore them first.",
  );
  const choices = [{ value: "replace", label: t("Replace"), danger: true }];
  if (await ask({ title: t("Replace the backup?"), text, choices })) await running.backUp({ replace: true });
}
