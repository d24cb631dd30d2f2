// Persistence: asks the browser to keep the chats on a full disk, and advises the user if it refuses.

import { live } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { isInstalled, isIos } from "../ui/platform.js";

/** Whether the browser has agreed to keep the data. Undefined before its answer. */
export const isKept = live(/** @type {boolean | undefined} */ (undefined));

export async function askToKeep() {
  // A browser that cannot answer promises nothing.
  isKept.set(!!(await navigator.storage?.persist?.().catch(() => false)));
}

/** Returns the way to keep the messages in a browser that may delete them. Empty if there is nothing to do. */
export function keepingAdvice() {
  if (isInstalled()) return "";
  // All browsers on iOS delete the data of unused pages.
  if (isIos()) {
    return t(
      "This browser may delete your chats after a week without a visit. Install Rookery: tap Share, then Add to Home Screen.",
    );
  }
  return /Firefox/.test(navigator.userAgent)
    ? t("This browser may delete your chats. To keep them, allow persistent storage for this page.")
    : t("This browser may delete your chats. To keep them, install Rookery from the browser’s menu.");
}
