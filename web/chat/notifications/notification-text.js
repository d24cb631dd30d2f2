// Text of a notification about a message. Tabs and the service worker show the same one.

import { clientFieldsOf, isUnencrypted } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { signEmoji, preview } from "../messages/kinds/table.js";
import { isUnreadable } from "../messages/message-text.js";

/** @import { Message } from "../../client/rookery.js" */
/** @import { NameOf } from "../messages/message-text.js" */
/** Unread message with its number in the conversation. @typedef {{ seq: number, message: Message }} Unread */

/** Key of the setting that hides the text, in the table `self` of the account. Service workers cannot read `localStorage`. */
export const TEXT_HIDDEN = "notification-text-hidden";

/** Key of the copy of the language setting, in the same table. */
export const LANGUAGE_SETTING = "language";

/** Key of the copy of the sound setting, in the same table. */
export const SOUND_OFF = "sound-off";

/** Table with the small pictures of the chats, each as a pair of conversation and picture. No tab holds it in memory. */
export const PICTURES = "pictures";

/** Text of a notification that tells nothing of the content. @param {number} unread */
export const countText = (unread) =>
  t("{count, plural, =1 {New message} other {{count, number, ::group-off} new messages}}", {
    count: unread > 1 ? unread : 1,
  });

/**
 * Returns the lines of a notification. Empty if the newest message has no text to show: older ones would pass for it.
 *
 * @param {readonly Unread[]} unread Oldest first. @param {NameOf} nameOf @param {string} me
 * @returns {import("./tray-rules.js").Line[]}
 */
export function linesOf(unread, nameOf, me) {
  const isReadable = (/** @type {Unread} */ { message }) => !message.erased && !isUnreadable(message);
  if (!unread.slice(-1).every(isReadable)) return [];
  return unread
    .filter(isReadable)
    .map(({ seq, message }) => ({ mid: message.mid, seq, text: textOf(message, nameOf, me) }));
}

/** Returns the text, in a group with the name of its author. @param {Message} message @param {NameOf} nameOf @param {string} me */
function textOf(message, nameOf, me) {
  // A notification can stay longer than its message.
  const content = message.expiresAt ? t("Disappearing message") : signEmoji(message) + preview(message, nameOf, me);
  const text = isUnencrypted(message) ? t("(not encrypted) {text}", { text: content }) : content;
  return message.conv.startsWith("g:") && !message.change
    ? t("{name}: {text}", { name: nameOf(message.from), text })
    : text;
}

/** Whether the sender of a message has asked for a notification without a sound. @param {{ client?: unknown } | null} [message] */
export const isSoundless = (message) => !!clientFieldsOf(message).quiet;
