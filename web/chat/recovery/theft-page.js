// Page of the settings that leads through the steps after the theft of a phone or a token.

import { withLabel } from "../../client/internal.js";
import { confirmed } from "../account/confirmation.js";
import { credentialErrorOf } from "../account/passkey-list.js";
import { createPasskey } from "../account/passkeys.js";
import { hiddenUserField, passwordField } from "../account/sign-in-fields.js";
import { encryption } from "../encryption/encryption.js";
import { t } from "../i18n/translation.js";
import { dismissNotice } from "../notifications/account-notice.js";
import { el } from "../ui/element.js";
import { ask, closeSheet } from "../ui/sheet.js";
import { offersPasskeys, signInOptions } from "../ui/sign-in-options.js";

import { offerRemoval, recoverByCode, recoverByPasskey } from "./new-device.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Encryption } from "../../e2ee/seal.js" */
/** @import { SettingsSheet } from "../account/settings-sheet.js" */

/** Returns the steps. @param {SettingsSheet} sheet @param {() => void} openBackup */
export async function theftSteps(sheet, openBackup) {
  const { chat } = sheet;
  const [options, { issuer }] = await Promise.all([signInOptions(), chat.call("GET /v1/passkeys", {})]);
  const field = !issuer && options.password && passwordField(true, t("New password"), "password-after-theft");
  const password = field && field.querySelector("input");
  const lockOut = async () => {
    const credential = () => (password ? { password: password.value } : issuer ? {} : newPasskey(chat));
    if (await confirmed(chat, () => endTheft(chat, credential))) closeSheet(sheet);
  };
  const warning = t(
    "No other device can then read new messages until you approve it again. Your contacts get a warning.",
  );
  const startOver = withEncryption(async (running) => {
    const choices = [{ value: "anew", label: t("Start over"), danger: true }];
    const loss = t(
      "This also ends your backup and all your recovery codes, even new ones. For 30 days, step 3 can still restore your chats.",
    );
    const content = el("p", { class: "warning", text: loss });
    if (!(await ask({ title: t("Start over"), text: warning, content, choices }))) return undefined;
    if (!(await confirmed(chat, () => running.beginAnew()))) return undefined;
    dismissNotice(chat.me.value?.user ?? "");
    return t("This device is approved.");
  });
  return [
    step(
      `1. ${t("Lock the thief out")}`,
      t(
        "This ends your password, your passkeys, your links and all logins. Your backup stays. Log in again afterwards.",
      ),
      [
        el("p", { text: t("Your recovery code will no longer log you in, but it still opens the backup.") }),
        ...(field ? [hiddenUserField(chat.me.value?.user ?? ""), field] : []),
      ],
      [t("Lock the thief out"), lockOut],
    ),
    step(`2. ${t("Start over")}`, warning, [], [t("Start over"), startOver]),
    step(
      `3. ${t("Restore your chats")}`,
      t("Your old code or passkey opens the backup for 30 more days. Use it now."),
      [],
      [t("Restore with a code"), withEncryption((running) => recoverByCode(chat, running))],
      offersPasskeys(options) && [
        t("Restore with a passkey"),
        withEncryption((running) => recoverByPasskey(chat, running)),
      ],
    ),
    step(
      `4. ${t("Create a recovery code")}`,
      t("Until then, your new messages are in no backup."),
      [],
      [t("Backup"), openBackup],
    ),
  ];
}

/** @param {Chat} chat @param {() => object | Promise<object>} credential Returns the fields of the new password or passkey. */
async function endTheft(chat, credential) {
  const running = encryption.value;
  // Only a device that is still connected can get the order to erase itself.
  if (running?.device.value.state === "active") await offerRemoval(chat, running);
  await chat.call("POST /v1/account/stolen", await credential());
}

/** The present passkeys end, so the new one may be in the same authenticator. @param {Chat} chat */
async function newPasskey(chat) {
  const challenge = await chat.call("POST /v1/passkeys/challenge", { purpose: "add" });
  return { passkey: await createPasskey({ ...challenge, passkeys: [] }), ...withLabel({}) };
}

/** @param {(running: Encryption) => unknown} action */
const withEncryption = (action) => async () => {
  for await (const running of encryption) if (running) return action(running);
};

/**
 * @param {string} title @param {string} text @param {HTMLElement[]} fields
 * @param {([label: string, action: () => unknown] | false)[]} actions A text as the result ends the step.
 */
function step(title, text, fields, ...actions) {
  const error = el("p", { class: "error", role: "alert" });
  const offered = actions.filter((action) => !!action);
  const buttons = offered.map(([label]) => el("button", { class: "button wide", text: label }));
  const submit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    if (form.ariaBusy) return;
    [form.ariaBusy, error.textContent] = ["true", ""];
    try {
      const done =
        await offered[buttons.findIndex((button) => button === /** @type {SubmitEvent} */ (event).submitter)][1]();
      if (typeof done === "string") form.replaceChildren(el("p", { role: "status", text: `✓ ${done}` }));
    } catch (problem) {
      error.textContent = errorOf(problem);
    }
    form.ariaBusy = null;
  };
  const form = el("form", { class: "inset", onsubmit: submit }, el("p", { text }), ...fields, error, ...buttons);
  return el("section", { class: "card" }, el("h3", { text: title }), form);
}

/** @param {unknown} problem */
function errorOf(problem) {
  const { code, fault } = Object(problem);
  if (fault?.reason === "sign_in")
    return t("First choose “Log out on all devices”, and log in again. Then repeat this step.");
  if (code === "conflict" && fault?.field === "password")
    return t("This is your current password. Choose another one.");
  return credentialErrorOf(problem);
}
