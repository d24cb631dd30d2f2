// Page of the settings that leads through the linking of another device: address, login and approval.

import { DeviceApproval } from "../encryption/device-approval.js";
import { requests } from "../encryption/encryption.js";
import { t, tNodes } from "../i18n/translation.js";
import { linkButtons } from "../people/invite-links.js";
import { bdi, el } from "../ui/element.js";
import { qrPicture } from "../ui/qr-code.js";
import { showSubpage } from "../ui/sheet-page.js";

/** @import { SettingsSheet } from "./settings-sheet.js" */

/** Names that lead each device to itself. */
const LOOPBACK = /^(localhost|127\.[\d.]+|\[::1\])$/;

/** @param {SettingsSheet} sheet @param {() => void} showPrevious */
export function openLinkDevicePage(sheet, showPrevious) {
  const { chat } = sheet;
  const address = location.origin + location.pathname;
  const user = el("b", {}, bdi(chat.me.value?.user ?? ""));
  const steps = el(
    "ol",
    { class: "numbered-steps" },
    el(
      "li",
      {},
      el("p", { text: t("On your other device, scan this code with the camera, or open this address in a browser.") }),
      qrPicture(address, t("QR code of the address")),
      el("output", { class: "address", dir: "ltr", text: address }),
      LOOPBACK.test(location.hostname) &&
        el("p", { class: "note", text: t("This address works only on this device.") }),
      linkButtons(address),
    ),
    el("li", {}, el("p", {}, ...tNodes("Log in there as {user}. It then shows a code of its own.", { user }))),
    el("li", {}, el("p", { text: t("Keep this page open, and scan that code here when you are asked.") })),
  );
  const approval = Object.assign(new DeviceApproval(), { chat });
  const leave = showSubpage(sheet, t("Link a device"), showPrevious, approval, steps);
  // The approval takes the place of the steps. After it, the list shows the new device.
  sheet.watch(requests, ({ length }) => {
    if (!steps.isConnected) return;
    if (steps.hidden && !length) leave();
    // A screen reader would not tell that the page has changed.
    if (!steps.hidden && length) approval.querySelector("button")?.focus();
    steps.hidden = length > 0;
  });
}
