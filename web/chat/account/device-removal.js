// Removal of other devices of the user, with the order to erase their messages.

import { t } from "../i18n/translation.js";
import { toast } from "../ui/toast.js";
import { confirmed } from "./confirmation.js";

/**
 * Logs devices out. The order needs a fresh sign-in and two approved devices, so the user learns if it was not given.
 *
 * @param {import("../../client/rookery.js").Chat} chat @param {import("../../e2ee/seal.js").Encryption | undefined} running
 * @param {string[]} devices
 */
export function removeDevices(chat, running, devices) {
  return confirmed(chat, async (_, isFresh) => {
    let isOrdered = isFresh;
    for (const device of devices) {
      if (!(await chat.logOutDevice(device))) isOrdered = false;
      await running?.remove(device);
    }
    if (!isOrdered) toast(t("The device is logged out, but keeps its messages."));
  });
}
