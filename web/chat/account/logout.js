// Logout of this device, of all others, or of all devices, each after a warning.

import { encryption } from "../encryption/encryption.js";
import { t } from "../i18n/translation.js";
import { forgetInvites } from "../people/invite-links.js";
import { ask, closeSheet } from "../ui/sheet.js";
import { toast } from "../ui/toast.js";
import { attempt } from "./settings-controls.js";

/** @import { SettingsSheet } from "./settings-sheet.js" */

/** @param {SettingsSheet} sheet */
export async function logOut(sheet) {
  const choices = [{ value: "out", label: t("Log out"), danger: true }];
  // Without the list of devices, the general warning is shown.
  const isLast =
    encryption.value?.device.value.state === "active" && (await sheet.chat.devices().catch(() => [])).length === 1;
  // A device in the list can be lost, or lack messages.
  const text = isLast
    ? t(
        "Your messages and keys are deleted from this device. This is your only device, so you lose your encrypted messages. To keep a chat, export it first.",
      )
    : t(
        "Your messages and keys are deleted from this device. You lose each encrypted message that no other device of yours has. To keep a chat, export it first.",
      );
  if (!(await ask({ title: t("Log out?"), text, choices }))) return;
  try {
    await sheet.chat.signOut();
  } catch {
    // Refused while messages wait for a connection.
    const question = {
      title: t("Some messages were not sent yet"),
      text: t("They are lost if you log out now."),
      choices,
    };
    if (!(await ask(question))) return;
    if (!(await attempt(() => sheet.chat.signOut({ evenUnsent: true })))) return;
  }
  forgetInvites();
  closeSheet(sheet);
}

/** @param {SettingsSheet} sheet */
export async function logOutOthers(sheet) {
  const choices = [{ value: "out", label: t("Log out others"), danger: true }];
  const text = t(
    "All other devices must sign in again. They keep their messages. If one is lost or stolen, use “Log out” beside its name instead.",
  );
  if (!(await ask({ title: t("Log out all other devices?"), text, choices }))) return;
  if (await attempt(() => sheet.chat.logoutOthers())) toast(t("All other devices are logged out."));
}

/** @param {SettingsSheet} sheet */
export async function logOutEverywhere(sheet) {
  const choices = [{ value: "out", label: t("Log out everywhere"), danger: true }];
  const text = t(
    "All devices, also this one, must sign in again. They keep their messages. If one is lost or stolen, use “Log out” beside its name instead.",
  );
  if (!(await ask({ title: t("Log out on all devices?"), text, choices }))) return;
  if (!(await attempt(() => sheet.chat.logoutEverywhere({ keepData: true })))) return;
  closeSheet(sheet);
}
