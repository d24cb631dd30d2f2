// Tab notification: the notification of an open tab about a message, and the removal of read and deleted messages from the tray.

import { t } from "../i18n/translation.js";
import { emit } from "../ui/element.js";
import { isBusy } from "../ui/busy-tabs.js";
import { openAddress } from "../ui/layers.js";
import { fullName, fullTitle, isRequest } from "../ui/names.js";
import { countText, linesOf, TEXT_HIDDEN } from "./notification-text.js";
import { smallPicture } from "./pictures.js";
import { readAnnounced, recordNotification } from "./tab-record.js";
import { canReplace, ICONS, messageActions, NOTE_TAG, reviseTray, showInTray } from "./tray.js";
import { bodyOf, LINES_MAX, remainingLines } from "./tray-rules.js";

/** @import { Client } from "../../client/internal.js" */
/** @import { Chat, Conv, Message } from "../../client/rookery.js" */
/** @import { Line } from "./tray-rules.js" */

/** Number of stored messages among which the unread ones are looked for. */
const SEARCHED = 25;

/** Whether notifications of this account show the text of messages in this browser. @param {Chat} chat */
export function textIsShown(chat) {
  return !(/** @type {Client} */ (chat).tables.self.get(TEXT_HIDDEN));
}

/** Returns the picture of a chat, or else that of the sender. @param {Chat} chat @param {Conv} conv @param {string} [from] */
export function pictureOf(chat, conv, from) {
  if (!textIsShown(chat) || isRequest(chat, conv)) return undefined;
  const { avatar } = chat.conversations.value.find((each) => each.conv === conv) ?? {};
  return smallPicture(avatar) ?? (from && smallPicture(chat.person(from).value.avatar));
}

/** @param {Client} chat @param {Message} message @param {boolean} silent */
export async function showNotification(chat, { conv, from, mid }, silent) {
  if (!("Notification" in window) || Notification.permission !== "granted") return;
  const nameOf = (/** @type {string} */ user) => fullName(chat, user);
  const { user } = chat;
  const isStranger = isRequest(chat, conv);
  const all = await unreadMessages(chat, conv);
  const upTo = canReplace() ? 0 : (await readAnnounced(chat, conv)).upTo(conv);
  const shown = all.filter(({ n = Infinity }) => n > upTo);
  if (all.length && !shown.length) return;
  const lines = textIsShown(chat) && !isStranger ? linesOf(shown.slice(-LINES_MAX), nameOf, user) : [];
  // The author may have deleted the message since its arrival.
  if (mid && (await chat.messages.find(conv, mid))?.erased) return;
  const conversation = chat.conversations.value.find((each) => each.conv === conv);
  const unread = conversation?.unread ?? 1;
  const title = conversation ? fullTitle(chat, conv) : nameOf(from);
  const [n, epoch] = [all.at(-1)?.n, chat.data.position?.epoch];
  const options = {
    body: isStranger ? t("Message request") : bodyOf(lines) || countText(canReplace() ? unread : shown.length),
    icon: pictureOf(chat, conv, from) || ICONS.icon,
    tag: conv,
    silent,
    data: { user, conv, lines, unread, n, seq: chat.messages.summary(conv).received },
  };
  const registration = await navigator.serviceWorker?.getRegistration();
  if (registration?.active) {
    await showInTray(registration, title, { ...options, actions: isStranger ? [] : messageActions() });
    if (n) await recordNotification(chat, conv, { n, epoch, unread });
    return tidyTray(chat, false);
  }
  const notification = new Notification(title, { ...ICONS, ...options });
  notification.addEventListener("click", () => {
    window.focus();
    notification.close();
    showNotifiedChat(conv);
  });
}

/** Opens the chat of a notification in the place of all layers, unless they hold unfinished work. @param {string} conv */
export function showNotifiedChat(conv) {
  if (isBusy()) emit(document.body, "open-talk", { conv });
  else openAddress(`#${conv}`);
}

/**
 * Removes the read and deleted messages from the notifications.
 *
 * @param {Client} chat
 * @param {boolean} isCurrent Whether this tab knows all messages in the tray. After a push, its socket can be dead.
 */
export async function tidyTray(chat, isCurrent) {
  await reviseTray(await navigator.serviceWorker?.getRegistration(), async ({ tag, data }) => {
    if (tag === NOTE_TAG) return false;
    if (tag !== data?.conv || (data.user ?? chat.user) !== chat.user) return true;
    const { conv, seq, lines = [] } = data;
    const { readUpTo } = chat.messages.summary(conv);
    const isBehind = chat.link.value.state === "catching-up";
    const isRead = isCurrent && chat.conversations.value.some((each) => each.conv === conv && !each.unread);
    if (isRead || seq <= readUpTo) return false;
    if (!lines.length) return true;
    if (!textIsShown(chat)) return false;
    const deleted = new Set();
    for (const { mid } of /** @type {Line[]} */ (lines))
      if (mid && (await chat.messages.isGone(conv, mid))) deleted.add(mid);
    const remaining = remainingLines(lines, readUpTo, deleted, canReplace());
    // Fewer lines need a new notification, and the rest of the log can outdate those, too.
    return isBehind ? remaining.length > 0 : remaining;
  });
}

/** Returns the newest unread messages, oldest first. @param {Client} chat @param {Conv} conv */
async function unreadMessages(chat, conv) {
  const { messages, data } = chat;
  const newest = await messages.before(conv, SEARCHED);
  const entries = await messages.unreadAmong(conv, newest);
  const rows = newest.filter(({ era = 0 }, i) => entries[i] && era === data.era);
  const talk = chat.talk(conv);
  return (await messages.withRelations(rows))
    .map(({ row, relations }) => ({ n: row.n, seq: row.seq, message: talk.project(row, relations) }))
    .filter(({ message }) => !message.erased && !message.blocked)
    .reverse();
}
