// Sound and notification for a message that the user does not see, and the number of unread messages in the title.

import { isErasure, withLock } from "../../client/internal.js";
import { languageSetting } from "../i18n/language.js";
import { callOf } from "../messages/kinds/call.js";
import { isAttended } from "../ui/attention.js";
import { isRequest } from "../ui/names.js";
import { playMelody, unlockSpeakerByTaps } from "../ui/speaker.js";
import { toast, toastError } from "../ui/toast.js";
import { reportMutes } from "./mutes.js";
import { isSoundless, LANGUAGE_SETTING, SOUND_OFF, TEXT_HIDDEN } from "./notification-text.js";
import { copyPictures } from "./pictures.js";
import { checkReachability, pushFaultOf, reachability, recordSubscription, REMEDIES } from "./reachability.js";
import { showNotification, tidyTray } from "./tab-notification.js";
import { isAnnounced, recordSeen } from "./tab-record.js";
import { closeInTray, showBadge } from "./tray.js";
import { serveWorker } from "./worker-requests.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("../../client/internal.js").Change} Change */
/** @typedef {import("../../client/internal.js").Client} Client */

/** Setting of this browser, `off` or missing. */
const SOUND = "sound";
/** Device and server key of the browser's push subscription. */
const SUBSCRIBED = "push-subscription";
/** Length of the sound for a message, in milliseconds. */
const RING_MS = 800;
/** Time in which an open chat marks a new message as read. */
const READ_WITHIN_MS = 300;
/** Two short soft notes. @type {import("../ui/speaker.js").Melody} */
const MESSAGE_MELODY = {
  volume: 0.16,
  notes: [
    [784, 0, 0.42],
    [1_175, 0.11, 0.42],
  ],
};

/** Last subscription of which the service worker has heard. */
let introduced = "";

export function soundIsOn() {
  return localStorage.getItem(SOUND) !== "off";
}

/** @param {Chat} chat @param {boolean} on */
export function setSound(chat, on) {
  if (on) localStorage.removeItem(SOUND);
  else localStorage.setItem(SOUND, "off");
  return copySettings(/** @type {Client} */ (chat));
}

/** @param {Chat} chat @param {boolean} on */
export async function setTextShown(chat, on) {
  const client = /** @type {Client} */ (chat);
  await client.data.commit([{ table: "self", key: TEXT_HIDDEN, row: on ? undefined : true }]);
  await tidyTray(client, false);
}

/** @param {Chat} chat */
export function startNotifications(chat) {
  const client = /** @type {Client} */ (chat);
  const isAnyAttended = attentionOf(chat);
  unlockSpeakerByTaps();
  let lastSound = { at: -Infinity, isHeard: Promise.resolve(false) };
  chat.on("message", async (message, talk) => {
    if (chat.blocked.value.has(message.from)) return;
    if (message.kind === "call" && !callOf(message)?.isMissed) {
      // The user knows of a call in which they took part. Earlier messages stay unread. In a group, the call itself does this.
      const isOnly = chat.conversations.value.find(({ conv }) => conv === talk.conv)?.unread === 1;
      if (isOnly && talk.conv.startsWith("u:")) talk.read();
      return;
    }
    if (!isAttended() && (await isAnnounced(client, message))) return;
    const isSoundWanted = soundIsOn() && !isRequest(chat, talk.conv) && !isSoundless(message);
    // The sounds of a batch of messages would add up.
    if (isSoundWanted && performance.now() - lastSound.at > RING_MS)
      lastSound = { at: performance.now(), isHeard: ring() };
    const isSilent = !isSoundWanted || lastSound.isHeard;
    if (!(await isAnyAttended())) await showNotification(client, message, await isSilent);
  });
  followUnread(chat);
  reportMutes(client);
  keepTrayCurrent(client);
  recordSeen(client);
  serveWorker(client);
  const checkPictures = copyPictures(client);
  reachability.subscribe(checkPictures);
  navigator.serviceWorker?.addEventListener("message", ({ data }) => data?.subscribe && subscribed());
  // The user may have changed the permission in the settings of the system.
  document.addEventListener("visibilitychange", () => {
    if (!document.hidden && reachability.value !== "on") subscribed();
    checkReachability();
  });
  const subscribed = () => void subscribeToPush(chat).catch((error) => console.warn("no push subscription:", error));
  chat.link.subscribe(({ state }) => {
    if (state === "live") {
      subscribed();
      // A call that still rings does so in the tab.
      void closeNotifications(({ data }) => data?.rangAt !== undefined);
    }
    if (state === "signed-out") {
      void closeNotifications(() => true);
      // The push service may hold further pushes.
      unsubscribe().catch((error) => console.warn("push subscription not ended:", error));
    }
  });
  // At the first visit, the connection is there before the service worker.
  void navigator.serviceWorker?.ready.then(subscribed);
  navigator.permissions?.query({ name: "notifications" }).then(
    (permission) => {
      permission.addEventListener("change", subscribed);
    },
    () => {
      // The browser cannot watch this permission. The next connection subscribes.
    },
  );
}

/** Removes messages from the notifications when they are read, here or on another device, or deleted. @param {Client} chat */
function keepTrayCurrent(chat) {
  /** Unread messages of each conversation. @type {Map<string, number>} */
  let before = new Map();
  chat.conversations.subscribe((conversations) => {
    const hasFewer = conversations.some(({ conv, unread }) => unread < (before.get(conv) ?? Infinity));
    before = new Map(conversations.map(({ conv, unread }) => [conv, unread]));
    if (hasFewer) void tidyTray(chat, true);
  });
  chat.link.subscribe(({ state }) => state === "live" && void tidyTray(chat, false));
  // The event `erased` comes before the erasure is stored, which the tray would then not find.
  chat.on("changed", (/** @type {Change[]} */ changes) => changes.some(isErasure) && void tidyTray(chat, false));
  chat.on("deleted", () => void tidyTray(chat, false));
}

/** Copies the settings of this browser to the database, where the service worker can read them. @param {Client} chat */
async function copySettings({ data, tables }) {
  const settings = { [LANGUAGE_SETTING]: languageSetting(), [SOUND_OFF]: soundIsOn() ? undefined : true };
  for (const [key, row] of Object.entries(settings))
    if (tables.self.get(key) !== row) await data.commit([{ table: "self", key, row }]);
}

/** Asks for the permission, and subscribes: Safari reports no change of a permission. Call it in a click. @param {Chat} chat */
export async function turnOnNotifications(chat) {
  await Notification.requestPermission();
  await subscribeToPush(chat).catch(showPushError);
}

/** @param {unknown} error */
export function showPushError(error) {
  const fault = pushFaultOf(error);
  if (fault) toast(REMEDIES[fault]);
  else toastError(error);
}

/** Ends the push subscription of this browser. */
export async function unsubscribe() {
  const registration = await navigator.serviceWorker?.getRegistration();
  await (await registration?.pushManager?.getSubscription())?.unsubscribe();
}

/**
 * Subscribes this browser to notifications while no tab is open. Returns the JSON text of the subscription, if one is
 * possible.
 *
 * @param {Chat} chat
 */
export async function subscribeToPush(chat) {
  checkReachability();
  if (!navigator.locks || !navigator.serviceWorker) return void recordSubscription("no-push");
  try {
    // Without the lock, one attempt could end the new subscription of another.
    return await withLock(SUBSCRIBED, () => subscribe(chat));
  } catch (error) {
    const fault = pushFaultOf(error);
    if (fault) recordSubscription(fault);
    throw error;
  }
}

/** @param {Chat} chat */
async function subscribe(chat) {
  const device = chat.me.value?.device;
  if (!device || !("Notification" in window) || Notification.permission !== "granted") return;
  const { pushManager, active } = (await navigator.serviceWorker?.getRegistration()) ?? {};
  if (!active) return;
  const { key } = pushManager ? await chat.ask("device.push", {}) : {};
  if (!pushManager || !key) return void recordSubscription("no-push");
  await copySettings(/** @type {Client} */ (chat));
  // A subscription belongs to one account: the browser can have another one now.
  const owner = `${device} ${key}`;
  if (localStorage.getItem(SUBSCRIBED) !== owner) await unsubscribe();
  const subscription = await pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: key });
  localStorage.setItem(SUBSCRIBED, owner);
  const text = JSON.stringify(subscription);
  await chat.ask("device.push", { subscription: text });
  // Only the worker knows whether it reports its looks: it can be older than this page.
  if (text !== introduced) active.postMessage({ subscribed: chat.me.value?.user });
  introduced = text;
  recordSubscription(undefined);
  return text;
}

/**
 * Returns a function that tells whether the user attends to one of their tabs. The tab that hears of a message can be
 * another one.
 *
 * @param {Chat} chat
 */
function attentionOf(chat) {
  const tabs = new BroadcastChannel("focus");
  const isHere = (/** @type {string | undefined} */ user) => isAttended() && chat.me.value?.user === user;
  let hear = () => {};
  tabs.addEventListener("message", ({ data: { ask, here } }) => {
    if (here) hear();
    else if (isHere(ask)) tabs.postMessage({ here: true });
  });
  return () =>
    new Promise((/** @type {(isAttended: boolean) => void} */ resolve) => {
      const user = chat.me.value?.user;
      if (isHere(user)) return resolve(true);
      hear = () => resolve(true);
      tabs.postMessage({ ask: user });
      setTimeout(resolve, 100, false);
    });
}

/** Shows the number of unread messages. One that the user reads as it arrives must not make title and icon blink. @param {Chat} chat */
function followUnread(chat) {
  let shown = -1;
  let timer = 0;
  const show = () => {
    clearTimeout(timer);
    timer = 0;
    if (chat.unread.value !== shown) showUnread((shown = chat.unread.value));
  };
  chat.unread.subscribe((unread) => {
    if (unread > shown && shown >= 0 && isAttended()) timer ||= window.setTimeout(show, READ_WITHIN_MS);
    else show();
  });
}

/** Number in the title, on the icon of the tab, and on the icon of the installed app. @param {number} unread */
function showUnread(unread) {
  document.title = unread ? `(${unread}) Rookery` : "Rookery";
  document.querySelector('link[rel="icon"]')?.setAttribute("href", unread ? "icon-unread.svg" : "icon.svg");
  void showBadge(unread);
}

/**
 * Removes whole notifications.
 *
 * @param {(notification: Notification) => boolean} isOutdated
 */
async function closeNotifications(isOutdated) {
  await closeInTray(await navigator.serviceWorker?.getRegistration(), isOutdated);
}

/** Plays the sound of a message. Resolves with whether the browser allows it. */
export const ring = () => playMelody(MESSAGE_MELODY);
