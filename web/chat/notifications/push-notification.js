// Push notification: the service worker's answer to a push. The push service knows no text and no names: they come from the
// node, or else from this device.

import { isQuiet } from "../../client/internal.js";
import { chooseLanguage } from "../i18n/language.js";
import { t, useLanguage } from "../i18n/translation.js";
import { reachNodes } from "./answering-node.js";
import { senderOf } from "./chat-sender.js";
import { withDeadline } from "./deadline.js";
import { namesOn, NOTHING_STORED, readDevice, storedSettingsOf, writeRows } from "./device-rows.js";
import { look } from "./look.js";
import { pushedRing } from "./pushed-rings.js";
import { checkStrangers, mayBeRequest } from "./survey.js";
import { callActions, callTag, canReplace, listTray, showInTray } from "./tray.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Device } from "./device-rows.js" */

/**
 * Time for all that a notification needs, in milliseconds. It appears within 7 seconds. Safari ends the worker 12 seconds
 * after a push, and ends the subscription after three pushes without a notification.
 */
const LOAD_WITHIN = 6_500;
/** Time for a read of the database while a tab is open. A stopped tab can block the database for good. */
const READ_WITHIN = 2_000;
/** Time for which a look waits for the previous one, whose record it needs. */
const TURN_WITHIN = 3_500;
/** Time for which a ring stays on the screen, in milliseconds. Browsers stop an idle service worker after 30 seconds. */
const RING_SHOWN = 25_000;

/** Content of a push. A test has only `user` and `kind`. @typedef {{ user: string, conv: Conv, unread: number, n?: number, kind?: string, since_ms?: number }} Push */

/** End of the last look. Some browsers hand over their stored pushes all at once. @type {Promise<unknown>} */
let lastLook = Promise.resolve();

/**
 * Shows a notification and leaves it visible: browsers end a subscription whose pushes show nothing.
 *
 * @param {ServiceWorkerRegistration} registration @param {Push} push @param {boolean} hasTab Whether a tab is open.
 */
export async function showPush(registration, push, hasTab) {
  const { user, kind } = push;
  if (kind === "test") return onDevice(user, hasTab, (device) => showTest(registration, device));
  // The caller does not wait long, so the ring goes first. It can be the only push that its service has kept.
  const ring = kind === "signal" && (await onDevice(user, hasTab, (device) => showRing(registration, device, push)));
  if (ring && !ring.hasSession) return;
  const cause = ring ? { hasSounded: ring.hasSounded } : { push };
  const work = (/** @type {Device} */ device, /** @type {boolean} */ isBesideAnother) =>
    look(registration, device, { ...cause, isBesideAnother });
  const looked = onDevice(user, hasTab, work, lastLook);
  lastLook = Promise.allSettled([looked]);
  await looked;
}

/**
 * Runs work with the rows and the language of this device, within the time of a push.
 *
 * @template R @param {string} user @param {boolean} hasTab @param {(device: Device, isEarly: boolean) => Promise<R>} work
 * @param {Promise<unknown>} [earlier] Work that should end first. `isEarly` says that it has not.
 */
const onDevice = (user, hasTab, work, earlier) =>
  withDeadline(LOAD_WITHIN, async (inTime) => {
    const isEarly = !!earlier && !(await withDeadline(TURN_WITHIN, (soon) => soon(earlier.then(() => true))));
    /** @template T @param {Promise<T>} read */
    const inReadTime = (read) => inTime(hasTab ? withDeadline(READ_WITHIN, (soon) => soon(read)) : read);
    const stored = (await inReadTime(readDevice(user))) ?? NOTHING_STORED;
    // The catalogue can come from a node.
    await inTime(useLanguage(chooseLanguage(stored.language)));
    return work({ user, stored, inTime, inReadTime }, isEarly);
  });

/** @param {ServiceWorkerRegistration} registration @param {Device} device */
async function showTest(registration, { stored }) {
  const body = t("Notifications work on this device.");
  await showInTray(registration, "Rookery", { body, tag: "test", silent: !!stored.isSilenced });
}

/** @param {ServiceWorkerRegistration} registration @param {Device} device @param {Push} push */
async function showRing(registration, device, { conv, since_ms: since = 0 }) {
  const { user, stored, inTime, inReadTime } = device;
  const { session } = stored;
  const nodes = session && mayBeRequest(device, conv) ? await inTime(reachNodes(session)) : undefined;
  const { isUnknown, isRequest } = (await checkStrangers(device, nodes, [conv]))(conv);
  // The nodes may not know of the mute yet. The call of a muted person still rings.
  const isMuted = conv[0] === "g" && isQuiet(storedSettingsOf(device, conv));
  const { title, icon } = await senderOf(device, namesOn(device), conv, { isUnknown });
  const silent = !!stored.isSilenced || isMuted || isUnknown;
  await showInTray(registration, title, {
    body: isRequest ? t("Message request") : t("Incoming call"),
    icon,
    actions: isUnknown ? [] : callActions(),
    requireInteraction: !isUnknown,
    tag: isRequest ? conv : callTag(conv),
    data: { user, conv, isPush: true, rangAt: since },
    silent,
  });
  if (!isRequest) await inReadTime(writeRows(user, [pushedRing(conv, since || Date.now())]));
  // The event must not wait for this timer: Chrome would hold back the next push.
  if (canReplace()) setTimeout(() => void endRing(registration, conv, since).catch(console.warn), RING_SHOWN);
  return { hasSession: !!session, hasSounded: !silent };
}

/**
 * Replaces a ring with a silent note. No push tells that another device has answered.
 *
 * @param {ServiceWorkerRegistration} registration @param {Conv} conv @param {number} rangAt
 */
async function endRing(registration, conv, rangAt) {
  for (const { title, tag, icon, data } of await listTray(registration))
    if (tag === callTag(conv) && data.rangAt === rangAt)
      await showInTray(registration, title, { body: t("Recent call"), tag, icon, data, silent: true });
}
