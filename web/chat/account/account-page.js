// Page of the settings that changes the password and the passkeys, or deletes the account.

import { encryption } from "../encryption/encryption.js";
import { t } from "../i18n/translation.js";
import { forgetInvites } from "../people/invite-links.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { ask, closeSheet } from "../ui/sheet.js";
import { refill } from "../ui/sheet-page.js";
import { offersPasskeys, signInOptions } from "../ui/sign-in-options.js";
import { reasonOf, toast, toastError } from "../ui/toast.js";
import { codePauseNote } from "./code-pause.js";
import { confirmed } from "./confirmation.js";
import { passkeyList } from "./passkey-list.js";
import { confirmWithPasskey } from "./passkeys.js";
import { passkeyErrorOf } from "./sign-in-errors.js";
import { AS_TYPED, hiddenUserField } from "./sign-in-fields.js";
import { skeleton } from "../ui/placeholders.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */
/** @import { SettingsSheet } from "./settings-sheet.js" */

/** @param {SettingsSheet} sheet */
export function openAccountPage(sheet) {
  const { chat } = sheet;
  const user = chat.me.value?.user ?? "";
  const page = el("div", {}, skeleton());
  const back = sheet.showPage(t("Account"), page);
  const show = async () => {
    const [options, credentials] = await Promise.all([
      signInOptions(),
      // Without a connection, the form for the password reports that.
      chat.call("GET /v1/passkeys", {}).catch(() => ({ password: true, passkeys: [], issuer: false, fresh_ms: 0 })),
    ]);
    const hasPasskeys = credentials.passkeys.length > 0;
    const password = credentials.password && options.password;
    const isLocal = password || hasPasskeys;
    const canUsePasskeys = offersPasskeys(options);
    refill(
      page,
      credentials.issuer &&
        el("p", { class: "inset", text: t("You log in through another service, so you have no password here.") }),
      isLocal && options.password && passwordForm(chat, password, hasPasskeys && canUsePasskeys, back),
      isLocal &&
        (hasPasskeys || canUsePasskeys) &&
        passkeyList(chat, { ...credentials, password }, canUsePasskeys, show),
      el(
        "section",
        { class: "card" },
        el(
          "button",
          { type: "button", class: "item danger", onclick: () => void deleteAccount(sheet, user, credentials.issuer) },
          icon("trash"),
          el("span", { class: "item-text" }, el("b", { text: t("Delete account") })),
        ),
      ),
    );
  };
  void show();
}

/**
 * Returns the form for a new password. The old one confirms the change, or else a passkey.
 *
 * @param {Chat} chat @param {boolean} hasPassword @param {boolean} hasPasskey @param {() => void} done
 */
function passwordForm(chat, hasPassword, hasPasskey, done) {
  const old = el("input", { type: "password", autocomplete: "current-password", required: !hasPasskey });
  const next = el("input", { type: "password", autocomplete: "new-password", required: true, minLength: 8 });
  const error = el("p", { class: "error", role: "alert" });
  const submit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    error.textContent = "";
    try {
      if (old.value) await chat.changePassword(old.value, next.value);
      else await chat.call("POST /v1/password", { proof: await confirmWithPasskey(chat), new: next.value });
      void encryption.value?.checkSpares();
      toast(t("Password changed. Other devices must log in again."));
      done();
    } catch (problem) {
      const isWrong = old.value && Object(problem).code === "forbidden";
      error.textContent = isWrong
        ? t("The current password is wrong.")
        : (passkeyErrorOf(problem) ?? reasonOf(problem));
      old.select();
    }
  };
  return el(
    "form",
    { class: "inset", onsubmit: submit },
    hiddenUserField(chat.me.value?.user ?? ""),
    hasPassword
      ? el("label", { class: "field" }, el("span", { text: t("Current password") }), old)
      : el("p", { text: t("Your account has no password. You can add one as a second way to log in.") }),
    hasPassword && hasPasskey && el("p", { class: "note", text: t("Leave it empty to confirm with a passkey.") }),
    el("label", { class: "field" }, el("span", { text: t("New password") }), next),
    el("p", { class: "note", text: t("At least 8 characters.") }),
    codePauseNote({ keepsThisLogin: true }),
    error,
    el("button", { class: "button primary wide", text: hasPassword ? t("Change password") : t("Set password") }),
  );
}

/** @param {SettingsSheet} sheet @param {string} user @param {boolean} hasIssuer Whether another service signs the user in. */
async function deleteAccount(sheet, user, hasIssuer) {
  const name = el("input", { autocomplete: "off", ...AS_TYPED, "aria-label": t("Your user name") });
  const warning =
    hasIssuer &&
    el(
      "p",
      {},
      el("b", { text: t("You log in through another service. That login cannot get an account here again.") }),
      " ",
      t("Unless you have just logged in, another login within 14 days brings the account back."),
    );
  const backupLoss =
    !!encryption.value?.spares.value.list.length &&
    el("p", { text: t("Your backup and your recovery codes are deleted, too.") });
  const answer = await ask({
    title: t("Delete your account?"),
    text: t(
      "Your messages are deleted from the server and from your connected devices. A device that is offline or logged out may keep its copy. You leave all groups, and nobody can write to you any more. This cannot be undone. Enter “{user}” to continue.",
      { user },
    ),
    content: el("div", {}, backupLoss, warning, el("div", { class: "field" }, name)),
    ready: () => name.value.trim() === user,
    choices: [{ value: "delete", label: t("Delete forever"), danger: true }],
  });
  if (!answer) return;
  const isDeleted = await confirmed(sheet.chat, () => eraseAccount(sheet.chat, user)).catch(toastError);
  if (!isDeleted) return;
  forgetInvites();
  closeSheet(sheet);
}

/** A device with keys erases itself only for a signed order, so the other devices are removed first. @param {Chat} chat @param {string} user */
async function eraseAccount(chat, user) {
  const client = /** @type {Client} */ (chat);
  // The end of the account can end the session before the answer arrives.
  const { data } = client;
  const others = (await chat.devices()).filter(({ current, connected }) => connected && !current);
  for (const { device } of others) await chat.removeDevice(device);
  await chat.call("DELETE /v1/account", { confirm: user });
  await client.signedOut(true, undefined, data);
}
