// Page of the settings for notifications and their sound.

import { withContact } from "../i18n/operator.js";
import { t } from "../i18n/translation.js";
import {
  ring,
  setSound,
  setTextShown,
  showPushError,
  soundIsOn,
  subscribeToPush,
  turnOnNotifications,
  unsubscribe,
} from "../notifications/notifications.js";
import { checkReachability, reachability, REMEDIES } from "../notifications/reachability.js";
import { textIsShown } from "../notifications/tab-notification.js";
import { el } from "../ui/element.js";
import { refill } from "../ui/sheet-page.js";
import { icon } from "../ui/icon.js";
import { toast } from "../ui/toast.js";
import { switchRow } from "./settings-controls.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { SettingsSheet } from "./settings-sheet.js" */

/** @param {SettingsSheet} sheet */
export function openNotificationsPage(sheet) {
  const page = el("div", {});
  const show = () => {
    const state = reachability.value;
    const isAllowed = window.Notification?.permission === "granted";
    const texts = {
      on: t("On for this browser. Its settings turn them off."),
      "not-asked": t("Messages show up while Rookery is in the background."),
    };
    const allowed = switchRow(
      "bell",
      t("Notifications"),
      state === "on" || state === "not-asked" ? texts[state] : REMEDIES[state],
      isAllowed,
      () => void turnOnNotifications(sheet.chat).then(show, show),
    );
    const box = /** @type {HTMLInputElement} */ (allowed.querySelector("input"));
    box.disabled = state !== "not-asked";
    const text = switchRow(
      "eye",
      t("Show message text"),
      t("When off, notifications show only the name of the chat."),
      textIsShown(sheet.chat),
      (on) => void setTextShown(sheet.chat, on),
    );
    refill(
      page,
      allowed,
      text,
      switchRow("sound", t("Sound"), "", soundIsOn(), (on) => {
        void setSound(sheet.chat, on);
        if (on) void ring();
      }),
      ...(isAllowed ? [testButton(sheet.chat)] : []),
      el("p", { class: "note padded", text: t("To mute a chat, open its menu.") }),
    );
  };
  checkReachability();
  sheet.watch(reachability, show);
  sheet.showPage(t("Notifications"), page);
}

/** @param {Chat} chat */
function testButton(chat) {
  const label = t("Send a test notification");
  return el(
    "button",
    { type: "button", class: "item", "data-for": label, onclick: () => void sendTest(chat).catch(showPushError) },
    icon("send"),
    el("span", { class: "item-text" }, el("b", { text: label })),
  );
}

/** Sends a push through the node and the browser's push service, and tells how far it has come. @param {Chat} chat */
async function sendTest(chat) {
  const send = async () => {
    const subscription = await subscribeToPush(chat);
    return subscription ? (await chat.call("POST /v1/push/test", { subscription })).result : "off";
  };
  let result = await send();
  if (result === "ended") result = await unsubscribe().then(send);
  const refused = withContact(t("The push service of your browser refused the test."));
  /** @type {Record<string, string>} */
  const texts = {
    accepted: t("Test sent. If nothing appears, check the notification settings of your device."),
    ended: refused,
    refused,
    unreachable: withContact(t("This server cannot reach the push service of your browser.")),
    off: REMEDIES["no-push"],
  };
  toast(texts[result]);
}
