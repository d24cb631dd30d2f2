// Recovery errors: texts for refused codes and passkeys, and for a backup that fails.

import { credentialErrorOf } from "../account/passkey-list.js";
import { operator, withContact } from "../i18n/operator.js";
import { t } from "../i18n/translation.js";

/** Texts by `reasonCode`. @type {Record<string, string | undefined>} */
export const REASONS = {
  seal_code_length: t("A recovery code has 28 letters and digits. Check that none is missing or doubled."),
  seal_code_mistyped: t("This code has a typo. Compare it with your copy."),
  seal_spare_unknown: t("This code or passkey does not belong to the current backup of this account. Try another one."),
  seal_spare_removed: t("This code or passkey was removed from your backup. Use another one."),
  seal_spare_replaced: t(
    "Another device has started over without your chats. If it is yours, restore them there. If not, log it out, change your password, log in with another browser, and start over there.",
  ),
  get seal_spares_off() {
    return withContact(t("This server keeps no backups."));
  },
  seal_too_many_spares: t("You can have up to 4 codes and passkeys. Remove one first."),
  seal_too_many_devices: t("You already have 8 devices. Log one out under Settings, Devices, and try again."),
  seal_device_not_approved: t("This device is not approved yet."),
  seal_devices_changed: t("This did not work. Try again."),
  get backup_off() {
    return withContact(t("This server keeps no backups."));
  },
  backup_no_spare: t("Add a recovery code or a passkey first."),
  backup_locked: t("Open Rookery on another device of yours, or use your recovery code or passkey here."),
  get backup_damaged() {
    return withContact(
      t("The backup on the server is damaged. The chats on this device are unchanged. Do not replace the backup yet."),
    );
  },
  get backup_foreign() {
    return withContact(
      t(
        "None of your devices has made the backup on the server. The chats on this device are unchanged. Do not replace the backup yet.",
      ),
    );
  },
  get backup_full() {
    return t(
      "Your backup storage is full. Delete chats that you do not need, or ask {isNamed, select, true {{name}} other {the server admin}} for more.",
      operator(),
    );
  },
  backup_unreachable: t("The server cannot be reached. Check your connection and try again."),
};

/** @param {unknown} error */
export const recoveryErrorOf = (error) => REASONS[Object(error).reasonCode] ?? credentialErrorOf(error);
