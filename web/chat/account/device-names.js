// Names of the user's devices. Two browsers of one kind have the same label, so these get a number, too.

import { t } from "../i18n/translation.js";
import { fullDate, presence } from "../ui/dates.js";
import { bdi, el } from "../ui/element.js";

/** @import { Device } from "../../client/rookery.js" */

/** Returns four digits that all devices of the user show for a device, for as long as it exists. @param {string} device */
const numberOf = (device) => 1_000 + [...device].reduce((sum, each) => (sum * 37 + each.charCodeAt(0)) % 8_999, 0);

/** Returns `Safari on iPhone`, or `Safari on iPhone (4821)`. @param {Device} own @param {readonly Device[]} all */
export function deviceName({ device, label }, all) {
  const isShared = all.some((other) => other.label === label && other.device !== device);
  return label && isShared ? `${label} (${numberOf(device)})` : label || device;
}

/** Returns the name of a device, with the times by which the user recognises it. @param {Device} device @param {readonly Device[]} all */
export function deviceText(device, all) {
  const { current, connected, lastSeen, addedAt, dormant } = device;
  return el(
    "span",
    { class: "item-text wrap" },
    el("b", {}, bdi(deviceName(device, all))),
    el("small", {
      class: current ? "online" : "",
      text: current ? t("This device") : presence({ lastSeen, online: connected }),
    }),
    addedAt ? el("small", { text: t("Linked on {date}", { date: fullDate(addedAt) }) }) : null,
    dormant ? el("small", { text: t("Inactive, but still gets notifications") }) : null,
  );
}
