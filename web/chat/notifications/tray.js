// Tray: the notifications and the badge that the browser shows, for tabs and for the service worker.

import { t } from "../i18n/translation.js";
import { bodyOf, isDuplicate } from "./tray-rules.js";

/** @import { Line, TrayData } from "./tray-rules.js" */
/** @typedef {{ action: string, title: string }} Action */
/** @typedef {Omit<NotificationOptions, "data"> & { tag: string, actions?: Action[], data?: TrayData }} TrayOptions */

export const ICONS = { icon: "icon-192.png", badge: "badge.png" };

/** Tag of the notification for a push whose messages are already read. */
export const READ_TAG = "read";

/** Time for which another tab can hold up a change of the tray, in milliseconds. The browser may have stopped that tab. */
const TURN_WITHIN = 500;

/** A call has a tag of its own, so that it replaces no message. @param {string} conv */
export const callTag = (conv) => `call ${conv}`;

/** Buttons of a notification about messages. */
export const messageActions = () => [{ action: "read", title: t("Mark as read") }];

/** Buttons of a notification about a call. */
export const callActions = () => [
  { action: "answer", title: t("Answer", {}, "call") },
  { action: "decline", title: t("Decline") },
];

/**
 * Shows a notification in place of the earlier one with its tag. It makes a sound again, unless it is silent or a duplicate.
 *
 * @param {ServiceWorkerRegistration} registration @param {string} title @param {TrayOptions} options
 */
export const showInTray = (registration, title, options) =>
  inTurn(async () => {
    const data = { ...options.data, shownAt: Date.now() };
    const earlier = await registration.getNotifications({ tag: options.tag });
    const twin = earlier.find((each) => isDuplicate(each.data, data));
    if (!twin) return replace(registration, title, { ...options, data }, earlier);
    // The notification of a tab knows at least as much as that of a push. Browsers demand that each push shows one.
    const quiet = data.isPush ? optionsOf(twin) : { ...options, data };
    await replace(registration, data.isPush ? twin.title : title, { ...quiet, silent: true }, earlier);
  });

/**
 * Changes the visible notifications without a sound.
 *
 * @param {ServiceWorkerRegistration | undefined} registration
 * @param {(notification: Notification) => Promise<Line[] | boolean> | Line[] | boolean} remainsOf Returns the lines that
 *   stay, or whether the whole notification stays.
 */
export async function reviseTray(registration, remainsOf) {
  // A tab of Safari on an iPhone has no notifications.
  if (!registration?.getNotifications) return;
  await inTurn(async () => {
    for (const each of await registration.getNotifications()) {
      const lines = await remainsOf(each);
      if (lines === true) continue;
      if (!lines || !lines.length) each.close();
      else if (lines.length < each.data.lines.length) {
        const data = { ...each.data, lines };
        await replace(registration, each.title, { ...optionsOf(each), body: bodyOf(lines), data, silent: true }, [
          each,
        ]);
      }
    }
  });
}

/** @param {ServiceWorkerRegistration | undefined} registration @param {(notification: Notification) => boolean} isOutdated */
export const closeInTray = (registration, isOutdated) => reviseTray(registration, (each) => !isOutdated(each));

/** Returns the visible notifications. @param {ServiceWorkerRegistration} registration */
export const listTray = (registration) => inTurn(() => registration.getNotifications());

/** Returns the options that show a notification again. @param {Notification} notification @returns {TrayOptions} */
export function optionsOf(notification) {
  const { body, tag, data, icon, requireInteraction } = notification;
  const actions = /** @type {{ actions?: Action[] }} */ (notification).actions ?? [];
  return {
    body,
    tag,
    data,
    icon,
    requireInteraction,
    actions: actions.map(({ action, title }) => ({ action, title })),
  };
}

/** Shows the number of unread messages on the icon of the installed app. @param {number} unread */
export async function showBadge(unread) {
  await navigator.setAppBadge?.(unread).catch(() => {
    // Only an installed app has a badge.
  });
}

/** @param {ServiceWorkerRegistration} registration @param {string} title @param {TrayOptions} options @param {Notification[]} earlier */
async function replace(registration, title, options, earlier) {
  const id = Math.random();
  const icon = options.icon || ICONS.icon;
  const all = { ...ICONS, ...options, icon, renotify: !options.silent, data: { ...options.data, id } };
  await registration.showNotification(title, all);
  // Safari replaces nothing by itself.
  const same = earlier.length ? await registration.getNotifications({ tag: options.tag }) : [];
  if (same.length > 1) for (const each of same) if (each.data?.id !== id) each.close();
}

/**
 * Runs a change of the tray while no other one runs: Chromium forgets a notification that is listed during its display.
 *
 * @template T @param {() => Promise<T>} change @returns {Promise<T>}
 */
async function inTurn(change) {
  if (!navigator.locks) return change();
  let isStarted = false;
  const start = () => {
    isStarted = true;
    return change();
  };
  return navigator.locks.request("tray", { signal: AbortSignal.timeout(TURN_WITHIN) }, start).catch((error) => {
    if (isStarted) throw error;
    return change();
  });
}
