// Recovery of a new device by a passkey or a code, and the offer to log out the lost one.

import { deviceText } from "../account/device-names.js";
import { removeDevices } from "../account/device-removal.js";
import { derivePasskeySeed } from "../account/passkeys.js";
import { encryption, startEncryption } from "../encryption/encryption.js";
import { isRecovering } from "../encryption/recovery-state.js";
import { t } from "../i18n/translation.js";
import { busyWith } from "../ui/busy-tabs.js";
import { el } from "../ui/element.js";
import { ask, tell } from "../ui/sheet.js";
import { signInOptions } from "../ui/sign-in-options.js";
import { toast, toastError } from "../ui/toast.js";
import { CodeField } from "./code-field.js";
import { recoveryErrorOf } from "./errors.js";

/** @import { Chat, Login } from "../../client/rookery.js" */
/** @import { Encryption, Seed } from "../../e2ee/seal.js" */

/** Signs in, and lets the same secret approve this device. Rejects only if the sign-in fails. @param {Chat} chat @param {Login} login @param {Seed} seed */
export async function signInAndRecover(chat, login, seed) {
  isRecovering.set(true);
  try {
    await chat.signIn(login);
    await startEncryption(chat).ready;
    const running = /** @type {Encryption} */ (encryption.value);
    for await (const { state } of running.device) if (state !== "starting" || !chat.me.value) break;
    if (running.device.value.state !== "waiting") return;
    await useSeed(chat, running, seed).catch((error) => {
      // Not each passkey that signs in is a spare key.
      if ("code" in seed || !/^seal_spare_/.test(error.reasonCode)) explain(error);
    });
  } finally {
    isRecovering.set(false);
  }
}

/** @param {unknown} error */
const explain = (error) => void tell(t("Your chats are not restored yet"), recoveryErrorOf(error));

/** Returns a field for the time of a theft, if this device can open replaced backups. @param {Encryption} running */
function theftField({ device, backup }) {
  if (device.value.state !== "active" || backup.value.state === "locked") return undefined;
  const input = el("input", { type: "datetime-local" });
  const text = t("Only if somebody else has deleted your chats: since when did they have access?");
  return {
    element: el("label", { class: "field" }, el("span", { text }), input),
    time: () => Date.parse(input.value) || undefined,
  };
}

/**
 * Approves a waiting device. An approved one opens all backups that it can.
 *
 * @param {Chat} chat @param {Encryption} running @param {Seed} seed @param {number} [before] Time from which backups are left out.
 */
async function useSeed(chat, running, seed, before) {
  if (running.device.value.state !== "active") {
    await busyWith(running.recover(seed));
    offerRemoval(chat, running).catch(toastError);
  } else if (await busyWith(running.openBackup(seed, { before }))) {
    toast(t("Your backup is open. Missing messages are added from it."));
  } else {
    throw new Error(
      before
        ? t("This code or passkey opens no backup from before that time.")
        : t("This code or passkey opens no backup of this account. Try another one."),
    );
  }
}

/** @param {Chat} chat @param {Encryption} running */
export async function recoverByPasskey(chat, running) {
  const theft = theftField(running);
  const choices = [{ value: "restore", label: t("Continue") }];
  const text = t("This adds missing messages from your backup. You can leave the time empty.");
  if (theft && !(await ask({ title: t("Restore with a passkey"), text, content: theft.element, choices }))) return;
  try {
    const prf = await derivePasskeySeed((await signInOptions()).passkeys?.domain);
    if (!prf)
      throw new Error(
        t("This passkey cannot open a backup in this browser. Try another browser, or your recovery code."),
      );
    await useSeed(chat, running, { prf }, theft?.time());
  } catch (error) {
    explain(error);
  }
}

/** Asks for a code, until one works or the user gives up. @param {Chat} chat @param {Encryption} running */
export function recoverByCode(chat, running) {
  const title = t("Enter your recovery code");
  const theft = theftField(running);
  const field = new CodeField(() => main.click());
  const error = el("p", { class: "error", role: "alert" });
  const main = el("button", { class: "button primary", text: t("Continue") });
  const cancel = el("button", {
    type: "button",
    class: "button plain",
    text: t("Cancel"),
    onclick: () => dialog.close(),
  });
  const submit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    error.textContent = "";
    main.disabled = true;
    try {
      await useSeed(chat, running, { code: field.code }, theft?.time());
      dialog.close();
    } catch (problem) {
      error.textContent = recoveryErrorOf(problem);
    }
    main.disabled = false;
  };
  const dialog = el(
    "dialog",
    { class: "ask code-dialog", "aria-label": title, onclose: () => dialog.remove() },
    el("h2", { text: title }),
    el(
      "form",
      { onsubmit: submit },
      field.element,
      theft?.element,
      error,
      el("div", { class: "ask-buttons" }, cancel, main),
    ),
  );
  document.body.append(dialog);
  dialog.showModal();
}

/** @param {Chat} chat @param {Encryption} running */
export async function offerRemoval(chat, running) {
  const all = await chat.devices({ dormant: true });
  const others = all.filter(({ current }) => !current);
  if (!others.length) return;
  const boxes = others.map(() => el("input", { type: "checkbox", class: "pick" }));
  const rows = others.map((device, index) => el("label", { class: "item" }, boxes[index], deviceText(device, all)));
  const answer = await ask({
    title: t("Have you lost a device?"),
    text: t(
      "Choose it and log it out, so that it gets no new messages. If it is online, it deletes its chats. Messages that are not in the backup yet can then be lost.",
    ),
    content: el("div", { class: "choices" }, ...rows),
    ready: () => boxes.some(({ checked }) => checked),
    cancel: t("Keep all"),
    choices: [{ value: "out", label: t("Log out", {}, "another device"), danger: true }],
  });
  if (!answer) return;
  const chosen = others.filter((_, index) => boxes[index].checked).map(({ device }) => device);
  await removeDevices(chat, running, chosen);
}
