// Tray: the notifications and the badge that the browser shows, for tabs and for the service worker.
//
// WebKit replaces no notification by its tag, and ignores `close()` in a notification's first 30 seconds. There, each
// notification about messages has only its new lines, and stays as it is until it is closed.

import { timerDelay } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { bodyOf, isDuplicate } from "./tray-rules.js";

/** @import { Line, TrayData } from "./tray-rules.js" */
/** @typedef {{ action: string, title: string }} Action */
/** @typedef {Omit<NotificationOptions, "data"> & { tag: string, actions?: Action[], data?: TrayData }} TrayOptions */

export const ICONS = { icon: "icon-192.png", badge: "badge.png" };

/** Tag of the notification for a push without news. */
export const NOTE_TAG = "read";

/** Time for which another tab can hold up a change of the tray, in milliseconds. The browser may have stopped that tab. */
const TURN_WITHIN = 500;
/** Age from which WebKit closes a notification, with a margin for the time that its display took. */
const CLOSABLE_AFTER = 32_000;

/** Ids of the notifications whose closing is going to be repeated. @type {Set<number>} */
const closing = new Set();

const userAgent = () => navigator.userAgent ?? "";

/** Whether a notification takes the place of the earlier one with its tag. No browser tells that, and a trial would show. */
export const canReplace = () => !/AppleWebKit/.test(userAgent()) || /Chrom(e|ium)\//.test(userAgent());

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
 * Returns false if it is not shown, because its messages stand in notifications that cannot be replaced.
 *
 * @param {ServiceWorkerRegistration} registration @param {string} title @param {TrayOptions} options
 * @param {(lines: Line[]) => Line[]} [remainingOf] Returns the lines of an earlier notification that may be shown again.
 */
export const showInTray = (registration, title, options, remainingOf = (lines) => lines) =>
  inTurn(async () => {
    const data = { ...options.data, shownAt: Date.now() };
    const earlier = await registration.getNotifications({ tag: options.tag });
    const twin = earlier.find((each) => isDuplicate(each.data, data));
    if (!canReplace() && isAboutMessages(data))
      return !twin && append(registration, title, { ...options, data }, earlier);
    // Browsers demand that each push shows a notification. That of a tab is the better one, except for its outdated lines.
    const kept = twin && data.isPush && !twin.data.isPush ? withoutOutdated(twin, remainingOf) : undefined;
    const shown = { ...(kept?.options ?? { ...options, data }), silent: options.silent || !!twin };
    await replace(registration, kept?.title ?? title, shown, earlier);
    return true;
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
      if (!lines || !lines.length) close(registration, each);
      else if (lines.length < each.data.lines.length)
        await replace(registration, each.title, { ...withLines(optionsOf(each), lines), silent: true }, [each]);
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

/** @param {TrayData | null} data */
const isAboutMessages = (data) => data?.unread !== undefined;

/** @param {TrayOptions} options @param {Line[]} lines @returns {TrayOptions} */
const withLines = (options, lines) => ({
  ...options,
  body: bodyOf(lines) || options.body,
  data: { ...options.data, lines },
});

/** Returns a notification without its outdated lines, or undefined if it has no others. @param {Notification} notification @param {(lines: Line[]) => Line[]} remainingOf */
function withoutOutdated(notification, remainingOf) {
  const { title, data } = notification;
  const options = optionsOf(notification);
  if (!data.lines?.length) return { title, options };
  const lines = remainingOf(data.lines);
  return lines.length ? { title, options: withLines(options, lines) } : undefined;
}

/** Returns the id of the new notification. @param {ServiceWorkerRegistration} registration @param {string} title @param {TrayOptions} options */
async function display(registration, title, options) {
  const id = Math.random();
  const icon = options.icon || ICONS.icon;
  const conv = options.data?.conv;
  // iOS follows this address when a tap starts the app. Elsewhere, it would open another tab and skip `notificationclick`.
  const link = conv && /iPhone|iPad/.test(userAgent()) ? { navigate: `${location.origin}/chat/#${conv}` } : {};
  const all = { ...ICONS, ...options, ...link, icon, renotify: !options.silent, data: { ...options.data, id } };
  await registration.showNotification(title, all);
  return id;
}

/** @param {ServiceWorkerRegistration} registration @param {string} title @param {TrayOptions} options @param {Notification[]} earlier */
async function replace(registration, title, options, earlier) {
  const id = await display(registration, title, options);
  const same = earlier.length ? await registration.getNotifications({ tag: options.tag }) : [];
  // In WebKit, the earlier messages of a chat stay.
  const isReplaced = (/** @type {Notification} */ { data }) =>
    data?.id !== id && (canReplace() || !isAboutMessages(data));
  if (same.length > 1) for (const each of same.filter(isReplaced)) close(registration, each);
}

/**
 * Shows the lines that no earlier notification has. Returns false if there are none.
 *
 * @param {ServiceWorkerRegistration} registration @param {string} title @param {TrayOptions} options @param {Notification[]} earlier
 */
async function append(registration, title, options, earlier) {
  const standing = new Set(earlier.flatMap(({ data }) => data?.lines ?? []).map(({ mid }) => mid));
  const given = options.data?.lines ?? [];
  const lines = given.filter(({ mid }) => !standing.has(mid));
  if (given.length && !lines.length) return false;
  await display(registration, title, withLines(options, lines));
  return true;
}

/**
 * Closes a notification, and again when WebKit permits it. If the page or the worker ends before that, the next visit
 * finds the notification outdated. So does the next push, if its chat is read.
 *
 * @param {ServiceWorkerRegistration} registration @param {Notification} notification
 */
function close(registration, notification) {
  notification.close();
  const { id, shownAt = 0 } = notification.data ?? {};
  const wait = Math.min(shownAt + CLOSABLE_AFTER - Date.now(), CLOSABLE_AFTER);
  if (canReplace() || wait <= 0 || closing.has(id)) return;
  closing.add(id);
  setTimeout(() => {
    closing.delete(id);
    closeInTray(registration, ({ data }) => data?.id === id).catch(console.warn);
  }, timerDelay(wait));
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
