// Removal of other devices of the user, with the order to erase their messages.

import { t } from "../i18n/translation.js";
import { toast } from "../ui/toast.js";
import { confirmed } from "./confirmation.js";

/**
 * Logs devices out. The order needs a fresh sign-in and an approved device, so the user learns if it was not given.
 *
 * @param {import("../../client/rookery.js").Chat} chat @param {import("../../e2ee/seal.js").Encryption | undefined} running
 * @param {string[]} devices
 */
export function removeDevices(chat, running, devices) {
  return confirmed(chat, async (_, isFresh) => {
    const isOrdered = isFresh && running?.device.value.state === "active";
    for (const device of devices) {
      await chat.removeDevice(device);
      await running?.remove(device);
    }
    if (!isOrdered) toast(t("The device is logged out, but keeps its messages."));
  });
}
