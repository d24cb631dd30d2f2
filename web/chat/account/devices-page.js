// Page of the settings with the user's devices: their linking, their approval and their logout.

import { DeviceApproval } from "../encryption/device-approval.js";
import { checkRequests, encryption, requests } from "../encryption/encryption.js";
import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { ask } from "../ui/sheet.js";
import { refill } from "../ui/sheet-page.js";
import { toastError } from "../ui/toast.js";
import { deviceName, deviceText } from "./device-names.js";
import { removeDevices } from "./device-removal.js";
import { logOutEverywhere, logOutOthers } from "./logout.js";
import { attempt, logoutRow, pageRow } from "./settings-controls.js";
import { skeleton } from "../ui/placeholders.js";

/** @import { SettingsSheet } from "./settings-sheet.js" */

/** @param {SettingsSheet} sheet */
export function openDevicesPage(sheet) {
  const page = el("div", {}, skeleton());
  const show = async () => {
    // The list has at least this device, so an empty one shows the failure.
    const devices = [...(await sheet.chat.devices({ dormant: true }).catch(() => []))];
    if (!devices.length)
      return refill(page, el("p", { class: "note padded", text: t("This list needs a connection.") }));
    devices.sort((a, b) => Number(b.current) - Number(a.current) || b.lastSeen - a.lastSeen);
    refill(
      page,
      ...devices.map((device) =>
        el(
          "div",
          { class: "item" },
          el(
            "span",
            { class: "round-icon" },
            icon(/Android|iPhone|iPad/.test(device.label ?? "") ? "mobile" : "device"),
          ),
          deviceText(device, devices),
          device.current
            ? null
            : el("button", {
                type: "button",
                class: "button small danger",
                text: t("Log out", {}, "another device"),
                "aria-label": t("Log out {device}", { device: deviceName(device, devices) }),
                onclick: () => void removeDevice(sheet, device.device, deviceName(device, devices)).then(show),
              }),
        ),
      ),
      // A login of a program may be missing in the list.
      el(
        "section",
        { class: "card" },
        pageRow("lock", t("My phone was stolen"), "", () => sheet.openTheftPage()),
        logoutRow(t("Log out all other devices"), () => void logOutOthers(sheet).then(show)),
        logoutRow(t("Log out on all devices"), () => void logOutEverywhere(sheet)),
      ),
      el("p", { class: "note padded", text: t("You can use up to 8 devices.") }),
    );
  };
  sheet.showPage(t("Devices"), Object.assign(new DeviceApproval(), { chat: sheet.chat }), linkButton(sheet), page);
  void show();
  // A device that has logged out waits no longer.
  void checkRequests(sheet.chat);
  let before = sheet.chat.link.value.state;
  sheet.watch(sheet.chat.link, ({ state }) => {
    // A device without a place is in the list once it has connected.
    if (state === "live" && before !== state && page.isConnected) void show();
    before = state;
  });
}

/** Only an approved device can approve another one. @param {SettingsSheet} sheet */
function linkButton(sheet) {
  const onclick = () =>
    import("./link-device-page.js").then(
      ({ openLinkDevicePage }) => openLinkDevicePage(sheet, () => openDevicesPage(sheet)),
      toastError,
    );
  const element = el(
    "div",
    { class: "inset" },
    el("button", { type: "button", class: "button primary", onclick }, icon("add"), t("Link a device")),
  );
  const show = () => (element.hidden = encryption.value?.device.value.state === "waiting" || requests.value.length > 0);
  sheet.watch(requests, show);
  sheet.watch(encryption, (running) => running && sheet.watch(running.device, show));
  return element;
}

/** Removes another device, after a warning. @param {SettingsSheet} sheet @param {string} device @param {string} name */
async function removeDevice(sheet, device, name) {
  const text = t(
    "If it is online, it deletes its messages. Messages that only it has are then lost. It needs a new login and your approval to read new ones.",
  );
  const choices = [{ value: "out", label: t("Log out", {}, "another device"), danger: true }];
  if (!(await ask({ title: t("Log out {device}?", { device: name }), text, choices }))) return;
  await attempt(() => removeDevices(sheet.chat, encryption.value, [device]));
  // This device may have waited for the place.
  if (sheet.chat.link.value.state === "connecting") sheet.chat.reconnect();
}
