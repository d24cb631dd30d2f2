// Tray: the notifications and the badge that the browser shows, for tabs and for the service worker.

export const ICONS = { icon: "icon-192.png", badge: "badge.png" };

/** A call has a tag of its own, so that it replaces no message. @param {string} conv */
export const callTag = (conv) => `call ${conv}`;

/**
 * Shows a notification in place of the earlier one with its tag. Unless it is silent, it makes a sound again.
 *
 * @param {ServiceWorkerRegistration} registration @param {string} title
 * @param {NotificationOptions & { tag: string }} options
 */
export async function showInTray(registration, title, options) {
  const shownAt = Date.now();
  const all = { ...ICONS, ...options, renotify: !options.silent, data: { ...options.data, shownAt } };
  await registration.showNotification(title, all);
  // Safari replaces nothing by itself.
  const same = await registration.getNotifications({ tag: options.tag });
  if (same.length > 1) for (const each of same) if (each.data?.shownAt < shownAt) each.close();
}

/** @param {ServiceWorkerRegistration | undefined} registration @param {(notification: Notification) => boolean} isOutdated */
export async function closeInTray(registration, isOutdated) {
  // A tab of Safari on an iPhone has no notifications.
  for (const each of (await registration?.getNotifications?.()) ?? []) if (isOutdated(each)) each.close();
}

/** Shows the number of unread messages on the icon of the installed app. @param {number} unread */
export async function showBadge(unread) {
  await navigator.setAppBadge?.(unread).catch(() => {
    // Only an installed app has a badge.
  });
}
