// Page of the settings for notifications and their sound.

import { t } from "../i18n/translation.js";
import { ring, setSound, setTextShown, soundIsOn, textIsShown } from "../notifications/notifications.js";
import { el } from "../ui/element.js";
import { refill } from "../ui/sheet-page.js";
import { switchRow } from "./settings-controls.js";

/** @import { SettingsSheet } from "./settings-sheet.js" */

/** @param {SettingsSheet} sheet */
export function openNotificationsPage(sheet) {
  const page = el("div", {});
  const show = () => {
    const state = "Notification" in window ? Notification.permission : "denied";
    const texts = {
      granted: t("On for this browser. Its settings turn them off."),
      denied: t("This browser does not allow them. Change this in its settings for this page."),
      default: t("Messages show up while Rookery is in the background."),
    };
    const allowed = switchRow(
      "bell",
      t("Notifications"),
      texts[state],
      state === "granted",
      () => void Notification.requestPermission().then(show, show),
    );
    const box = /** @type {HTMLInputElement} */ (allowed.querySelector("input"));
    box.disabled = state !== "default";
    const text = switchRow(
      "eye",
      t("Show message text"),
      t("When off, notifications show only the name of the conversation."),
      textIsShown(sheet.chat),
      (on) => void setTextShown(sheet.chat, on),
    );
    refill(
      page,
      allowed,
      text,
      switchRow("sound", t("Sound"), "", soundIsOn(), (on) => {
        setSound(on);
        if (on) void ring();
      }),
      el("p", { class: "note padded", text: t("To mute one conversation, open its menu.") }),
    );
  };
  show();
  sheet.showPage(t("Notifications"), page);
}
