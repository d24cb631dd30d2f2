// Sound and notification for a message that the user does not see, and the number of unread messages in the title.

import { withLock } from "../../client/internal.js";
import { languageSetting } from "../i18n/language.js";
import { t } from "../i18n/translation.js";
import { emit } from "../ui/element.js";
import { callOf } from "../messages/kinds/call.js";
import { reportMutes } from "./mutes.js";
import { closeInTray, ICONS, showBadge, showInTray } from "./tray.js";
import {
  countText,
  isSoundless,
  LANGUAGE_SETTING,
  notificationText,
  SOUND_OFF,
  TEXT_HIDDEN,
} from "./notification-text.js";
import { isInFront, isInstalled, isIos } from "../ui/platform.js";
import { playMelody, unlockSpeakerByTaps } from "../ui/speaker.js";
import { toast, toastError } from "../ui/toast.js";
import { fullName, fullTitle, isRequest } from "../ui/names.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("../../client/internal.js").Client} Client */
/** @typedef {import("../../client/rookery.js").Message} Message */

/** Settings of this browser, `off` or missing. */
const SOUND = "sound";
const ASKED = "notifications-offered";
/** Device and server key of the browser's push subscription. */
const SUBSCRIBED = "push-subscription";
/** Length of the sound for a message, in milliseconds. */
const RING_MS = 800;
/** Two short soft notes. @type {import("../ui/speaker.js").Melody} */
const MESSAGE_MELODY = {
  volume: 0.16,
  notes: [
    [784, 0, 0.42],
    [1_175, 0.11, 0.42],
  ],
};

export function soundIsOn() {
  return localStorage.getItem(SOUND) !== "off";
}

/** @param {Chat} chat @param {boolean} on */
export function setSound(chat, on) {
  if (on) localStorage.removeItem(SOUND);
  else localStorage.setItem(SOUND, "off");
  return copySettings(/** @type {Client} */ (chat));
}

/** Whether notifications of this account show the text of messages in this browser. @param {Chat} chat */
export function textIsShown(chat) {
  return !(/** @type {Client} */ (chat).tables.self.get(TEXT_HIDDEN));
}

/** @param {Chat} chat @param {boolean} on */
export function setTextShown(chat, on) {
  return /** @type {Client} */ (chat).data.commit([{ table: "self", key: TEXT_HIDDEN, row: on ? undefined : true }]);
}

/** @param {Chat} chat */
export function startNotifications(chat) {
  const isFocused = focusOf(chat);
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
    const isSoundWanted = soundIsOn() && !isRequest(chat, talk.conv) && !isSoundless(message);
    // The sounds of a batch of messages would add up.
    if (isSoundWanted && performance.now() - lastSound.at > RING_MS)
      lastSound = { at: performance.now(), isHeard: ring() };
    const isSilent = !isSoundWanted || lastSound.isHeard;
    if (!(await isFocused())) await showNotification(chat, message, await isSilent);
  });
  chat.unread.subscribe(showUnread);
  reportMutes(/** @type {Client} */ (chat));
  let before = "";
  chat.conversations.subscribe((conversations) => {
    const read = conversations.filter(({ unread }) => !unread).map(({ conv }) => `${conv}`);
    const all = [...read].sort().join();
    if (all !== before) void closeNotifications(({ tag }) => read.includes(tag));
    before = all;
  });
  /** @type {Client} */ (chat).on("erased", (mid) => void closeNotifications(({ data }) => data?.mid === mid));
  /** @type {Client} */ (chat).on("deleted", (mids) => void closeNotifications(({ data }) => mids.includes(data?.mid)));
  navigator.serviceWorker?.addEventListener("message", ({ data }) => {
    if (data?.open) emit(document.body, "open-talk", { conv: data.open });
    if (data?.subscribe) subscribed();
  });
  document.addEventListener("visibilitychange", () => offerNotifications(chat));
  const subscribed = () => void subscribeToPush(chat).catch((error) => console.warn("no push subscription:", error));
  chat.link.subscribe(({ state }) => {
    if (state === "live") {
      subscribed();
      // A call that still rings does so in the tab.
      void closeNotifications(({ tag, data }) => tag === "read" || data?.rangAt !== undefined);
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
  if (error instanceof DOMException)
    toast(t("This browser cannot notify you while Rookery is closed. Check its settings."));
  else if (Object(error).code === "bad_request")
    toast(t("This server does not permit the push service of your browser. Tell its operator."));
  else toastError(error);
}

/** Returns the advice for a tab on an iPhone or iPad, where only installed apps have notifications. */
export const installHint = () =>
  isIos() && !isInstalled() ? t("To get notifications, install Rookery: tap Share, then Add to Home Screen.") : "";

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
  // Without the lock, one attempt could end the new subscription of another.
  return navigator.locks && withLock(SUBSCRIBED, () => subscribe(chat));
}

/** @param {Chat} chat */
async function subscribe(chat) {
  const device = chat.me.value?.device;
  if (!device || !("Notification" in window) || Notification.permission !== "granted") return;
  const { pushManager, active } = (await navigator.serviceWorker?.getRegistration()) ?? {};
  const { key } = pushManager && active ? await chat.ask("device.push", {}) : {};
  if (!pushManager || !key) return;
  await copySettings(/** @type {Client} */ (chat));
  // A subscription belongs to one account: the browser can have another one now.
  const owner = `${device} ${key}`;
  if (localStorage.getItem(SUBSCRIBED) !== owner) await unsubscribe();
  const subscription = await pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: key });
  localStorage.setItem(SUBSCRIBED, owner);
  const text = JSON.stringify(subscription);
  await chat.ask("device.push", { subscription: text });
  return text;
}

/**
 * Returns a function that tells whether the user has one of their tabs in front. The tab that hears of a message can be
 * another one.
 *
 * @param {Chat} chat
 */
function focusOf(chat) {
  const tabs = new BroadcastChannel("focus");
  const isHere = (/** @type {string | undefined} */ user) => isInFront() && chat.me.value?.user === user;
  let hear = () => {};
  tabs.addEventListener("message", ({ data: { ask, here } }) => {
    if (here) hear();
    else if (isHere(ask)) tabs.postMessage({ here: true });
  });
  return () =>
    new Promise((/** @type {(isFocused: boolean) => void} */ resolve) => {
      const user = chat.me.value?.user;
      if (isHere(user)) return resolve(true);
      hear = () => resolve(true);
      tabs.postMessage({ ask: user });
      setTimeout(resolve, 100, false);
    });
}

/** Number in the title, on the icon of the tab, and on the icon of the installed app. @param {number} unread */
function showUnread(unread) {
  document.title = unread ? `(${unread}) Rookery` : "Rookery";
  document.querySelector('link[rel="icon"]')?.setAttribute("href", unread ? "icon-unread.svg" : "icon.svg");
  void showBadge(unread);
}

/**
 * @param {Chat} chat
 * @param {Message} message
 * @param {boolean} silent
 */
async function showNotification(chat, message, silent) {
  if (!("Notification" in window) || Notification.permission !== "granted") return;
  const { conv, from, mid } = message;
  const conversation = chat.conversations.value.find((each) => each.conv === conv);
  const nameOf = (/** @type {string} */ user) => fullName(chat, user);
  // The author may have deleted the message since its arrival.
  if (mid && (await /** @type {Client} */ (chat).messages.find(conv, mid))?.erased) return;
  const text = textIsShown(chat) ? notificationText(message, nameOf, chat.me.value?.user ?? "") : undefined;
  const title = conversation ? fullTitle(chat, conv) : nameOf(from);
  const options = {
    body: isRequest(chat, conv) ? t("Message request") : (text ?? countText(conversation?.unread ?? 1)),
    tag: conv,
    silent,
    data: { conv, mid },
  };
  const registration = await navigator.serviceWorker?.getRegistration();
  if (registration?.active) return showInTray(registration, title, options);
  const notification = new Notification(title, { ...ICONS, ...options });
  notification.addEventListener("click", () => {
    window.focus();
    notification.close();
    emit(document.body, "open-talk", { conv });
  });
}

/**
 * Removes notifications, for example those of conversations that were read here or on another device.
 *
 * @param {(notification: Notification) => boolean} isOutdated
 */
async function closeNotifications(isOutdated) {
  await closeInTray(await navigator.serviceWorker?.getRegistration(), isOutdated);
}

/** Plays the sound of a message. Resolves with whether the browser allows it. */
export const ring = () => playMelody(MESSAGE_MELODY);

/** Offers notifications once, when the user comes back to this tab. @param {Chat} chat */
function offerNotifications(chat) {
  const hint = installHint();
  if (document.hidden || (!hint && window.Notification?.permission !== "default")) return;
  if (localStorage.getItem(ASKED) || document.querySelector("sign-in")) return;
  localStorage.setItem(ASKED, "yes");
  if (hint) return void toast(hint);
  toast(t("Show a notification for new messages?"), {
    label: t("Turn on"),
    run: () => void turnOnNotifications(chat),
  });
}
