// Reachability: whether this device can be notified while the chat is closed, and the remedy if not.

import { live } from "../../client/internal.js";
import { withContact } from "../i18n/operator.js";
import { t } from "../i18n/translation.js";
import { isInstalled, isIos } from "../ui/platform.js";

/**
 * Reason why no push subscription exists, although notifications are allowed.
 *
 * - `no-push`: the server or the browser has no Web Push.
 * - `browser-refuses`, `server-refuses`: the subscription has failed there.
 *
 * @typedef {"no-push" | "browser-refuses" | "server-refuses"} PushFault
 */
/** @typedef {"on" | "not-asked" | "blocked" | "not-installed" | "unsupported" | PushFault} Reachability */

/** @type {Record<Exclude<Reachability, "on">, string>} */
export const REMEDIES = {
  "not-asked": t("Notifications are off."),
  blocked: t("Notifications are off. Allow them in the browser’s settings for this page."),
  "not-installed": t("To get notifications, install Rookery: tap Share, then Add to Home Screen."),
  unsupported: t("This browser shows no notifications. Update it, or use another one."),
  "no-push": t("Here, notifications appear only while Rookery is open."),
  "browser-refuses": t("This browser cannot notify you while Rookery is closed. Check its settings."),
  get "server-refuses"() {
    return withContact(t("This server does not permit the push service of your browser."));
  },
};

/** Result of the last attempt to subscribe. @type {PushFault | undefined} */
let fault;

export const reachability = live(presentState());

/** Reads the permission again. Browsers report its change late or never. */
export const checkReachability = () => reachability.set(presentState());

/** @param {PushFault | undefined} result Undefined after a success. */
export function recordSubscription(result) {
  fault = result;
  checkReachability();
}

/** Returns the fault that an error of the subscription shows. Undefined for a lost connection. @param {unknown} error @returns {PushFault | undefined} */
export function pushFaultOf(error) {
  if (error instanceof DOMException) return "browser-refuses";
  return Object(error).code === "bad_request" ? "server-refuses" : undefined;
}

/** @returns {Reachability} */
function presentState() {
  // The platform only chooses the advice, so that a wrong guess about it cannot lock a working feature.
  if (!("Notification" in window)) return isIos() && !isInstalled() ? "not-installed" : "unsupported";
  if (Notification.permission === "granted") return fault ?? "on";
  return Notification.permission === "default" ? "not-asked" : "blocked";
}
