// Page of the settings that changes the password or deletes the account.

import { t } from "../i18n/translation.js";
import { forgetInvites } from "../people/invite-links.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { ask, closeSheet } from "../ui/sheet.js";
import { toast } from "../ui/toast.js";
import { attempt } from "./settings-controls.js";

/** @import { Refusal } from "../../client/rookery.js" */
/** @import { SettingsSheet } from "./settings-sheet.js" */

/** @param {SettingsSheet} sheet */
export function openAccountPage(sheet) {
  const field = (/** @type {string} */ label, /** @type {"current-password" | "new-password"} */ autocomplete) => {
    const input = el("input", {
      type: "password",
      autocomplete,
      required: true,
      minLength: autocomplete === "new-password" ? 8 : 1,
    });
    return { input, row: el("label", { class: "field" }, el("span", { text: label }), input) };
  };
  const old = field(t("Current password"), "current-password");
  const next = field(t("New password"), "new-password");
  const error = el("p", { class: "error", role: "alert" });
  const user = sheet.chat.me.value?.user ?? "";
  const back = sheet.showPage(
    t("Account"),
    el(
      "form",
      {
        onsubmit: async (/** @type {Event} */ event) => {
          event.preventDefault();
          error.textContent = "";
          try {
            await sheet.chat.changePassword(old.input.value, next.input.value);
            toast(t("Password changed. Other devices must sign in again."));
            back();
          } catch (problem) {
            const { code, message } = /** @type {Refusal} */ (problem);
            error.textContent = code === "forbidden" ? t("The current password is wrong.") : message;
            old.input.select();
          }
        },
      },
      // Password managers need the name of the account.
      el("input", {
        type: "text",
        name: "user",
        autocomplete: "username",
        value: user,
        readOnly: true,
        hidden: true,
      }),
      old.row,
      next.row,
      el("p", { class: "note", text: t("At least 8 characters.") }),
      error,
      el("button", { class: "button primary wide", text: t("Change password") }),
    ),
    el(
      "section",
      { class: "card" },
      el(
        "button",
        { type: "button", class: "item danger", onclick: () => void deleteAccount(sheet, user) },
        icon("trash"),
        el("span", { class: "item-text" }, el("b", { text: t("Delete account") })),
      ),
    ),
  );
  old.input.focus();
}

/** @param {SettingsSheet} sheet @param {string} user */
async function deleteAccount(sheet, user) {
  const name = el("input", { autocomplete: "off", autocapitalize: "none", "aria-label": t("Your user name") });
  const answer = await ask({
    title: t("Delete your account?"),
    text: t(
      "Your messages are deleted from the server and from your connected devices. A device that is offline or logged out may keep its copy. You leave all groups, and nobody can write to you any more. This cannot be undone. Enter “{user}” to go on.",
      { user },
    ),
    content: el("div", { class: "field" }, name),
    ready: () => name.value.trim() === user,
    choices: [{ value: "delete", label: t("Delete for ever"), danger: true }],
  });
  if (!answer || !(await attempt(() => sheet.chat.call("DELETE /v1/account", { confirm: user })))) return;
  await attempt(() => sheet.chat.signOut({ evenUnsent: true }));
  forgetInvites();
  closeSheet(sheet);
}
