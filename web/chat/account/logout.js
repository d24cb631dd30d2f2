// Logout of this device, of all others, or of all devices, each after a warning.

import { encryption } from "../encryption/encryption.js";
import { workingSpares } from "../encryption/passkey-rules.js";
import { isUnsaved, takesBackups } from "../encryption/recovery-state.js";
import { stalePasskeys } from "../encryption/stale-passkeys.js";
import { t } from "../i18n/translation.js";
import { forgetInvites } from "../people/invite-links.js";
import { ask, closeSheet } from "../ui/sheet.js";
import { toast } from "../ui/toast.js";
import { codePauseNote } from "./code-pause.js";
import { attempt } from "./settings-controls.js";

/** @import { Encryption } from "../../e2ee/seal.js" */
/** @import { SettingsSheet } from "./settings-sheet.js" */

/** @param {SettingsSheet} sheet */
export async function logOut(sheet) {
  const choices = [{ value: "out", label: t("Log out"), danger: true }];
  const running = encryption.value;
  const hasBackup = !!running && canRecover(running);
  const text = hasBackup ? backupWarning(running) : await lossWarning(sheet);
  if (!(await ask({ title: t("Log out?"), text, choices }))) return;
  if (hasBackup && !(await saveBackup(running))) return;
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

/** Whether the user has a backup, and a way to open it. @param {Encryption} running */
const canRecover = ({ device, backup, spares }) =>
  device.value.state === "active" &&
  backup.value.state !== "off" &&
  workingSpares(spares.value.list, stalePasskeys.value).some((spare) => !isUnsaved(spare));

/** @param {Encryption} running */
function backupWarning({ backup }) {
  const text = t(
    "Your chats are backed up first, and then deleted from this device. Make sure that you have your recovery code or passkey: a password does not bring them back.",
  );
  const missing = backup.value.filesLeftOut
    ? t("Stories, disappearing messages and your oldest files are not in the backup.")
    : t("Stories and disappearing messages are not in the backup.");
  return `${text} ${missing}`;
}

/** @param {SettingsSheet} sheet */
async function lossWarning({ chat }) {
  const { device, spares } = encryption.value ?? {};
  const isActive = device?.value.state === "active";
  // Without the list of devices, the general warning is shown.
  const isLast = isActive && (await chat.devices().catch(() => [])).length === 1;
  // A device in the list can be lost, or lack messages.
  const text = isLast
    ? t("Your messages are deleted from this device. This is your only device, so you lose them.")
    : t("Your messages are deleted from this device. You lose each message that only this device has.");
  const canBackUp = spares?.value.canAdd && (await takesBackups(chat));
  return `${text} ${canBackUp ? t("To keep them, first set up Backup in the settings.") : t("To keep a chat, export it first.")}`;
}

/** Returns whether all is saved, or the user accepts the loss. @param {Encryption} running */
async function saveBackup(running) {
  toast(t("Backing up your chats…"));
  try {
    await running.backUp();
    return true;
  } catch (error) {
    console.warn("cannot write the backup:", error);
    return !!(await ask({
      title: t("Your chats could not be backed up"),
      text: t(
        "If you log out now, you lose each message that only this device has. Backup in the settings shows the reason.",
      ),
      choices: [{ value: "out", label: t("Log out anyway"), danger: true }],
    }));
  }
}

/** @param {SettingsSheet} sheet */
export async function logOutOthers(sheet) {
  const choices = [{ value: "out", label: t("Log out others"), danger: true }];
  const text = t(
    "All other devices must log in again. They keep their messages. If one is lost or stolen, use “Log out” beside its name instead.",
  );
  const content = codePauseNote({ keepsThisLogin: true });
  if (!(await ask({ title: t("Log out all other devices?"), text, content, choices }))) return;
  if (await attempt(() => sheet.chat.logoutOthers())) toast(t("All other devices are logged out."));
  await encryption.value?.checkSpares();
}

/** @param {SettingsSheet} sheet */
export async function logOutEverywhere(sheet) {
  const choices = [{ value: "out", label: t("Log out everywhere"), danger: true }];
  const text = t(
    "All devices, also this one, must log in again. They keep their messages. If one is lost or stolen, use “Log out” beside its name instead.",
  );
  const content = codePauseNote({ keepsThisLogin: false });
  if (!(await ask({ title: t("Log out on all devices?"), text, content, choices }))) return;
  if (!(await attempt(() => sheet.chat.logoutEverywhere({ keepData: true })))) return;
  closeSheet(sheet);
}
