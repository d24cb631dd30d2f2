// Recovery errors: texts for refused codes and passkeys, and for a backup that fails.

import { credentialErrorOf } from "../account/passkey-list.js";
import { t } from "../i18n/translation.js";

/** Texts by `reasonCode`. @type {Record<string, string | undefined>} */
export const REASONS = {
  seal_code_length: t("A recovery code has 28 letters and digits. Check that none is missing or doubled."),
  seal_code_mistyped: t("This code has a typo. Compare it with your copy."),
  seal_spare_unknown: t("This code or passkey does not belong to the current backup of this account. Try another one."),
  seal_spare_removed: t("This code or passkey was removed from your backup. Use another one."),
  seal_spare_replaced: t(
    "Another device has started over without your chats. If it is yours, restore them there. If not, log it out, change your password, sign in with another browser, and start over there.",
  ),
  seal_spares_off: t("This server keeps no backups. Ask its operator."),
  seal_too_many_spares: t("You can have up to 4 codes and passkeys. Remove one first."),
  seal_too_many_devices: t("You already have 8 devices. Log one out under Settings, Devices, and try again."),
  seal_device_not_approved: t("This device is not approved yet."),
  seal_devices_changed: t("This did not work. Try again."),
  backup_off: t("This server keeps no backups. Ask its operator."),
  backup_no_spare: t("Add a recovery code or a passkey first."),
  backup_locked: t("Open Rookery on another device of yours, or use your recovery code or passkey here."),
  backup_damaged: t(
    "The backup on the server is damaged. The chats on this device are unchanged. Tell the operator before you replace the backup.",
  ),
  backup_foreign: t(
    "None of your devices has made the backup on the server. The chats on this device are unchanged. Tell the operator before you replace the backup.",
  ),
  backup_full: t("Your space for backups is full. Delete chats that you do not need, or ask the operator for more."),
  backup_unreachable: t("The server cannot be reached. Check your connection and try again."),
};

/** @param {unknown} error */
export const recoveryErrorOf = (error) => REASONS[Object(error).reasonCode] ?? credentialErrorOf(error);
