// Table of message kinds: all that the chat does with a message depends on its entry here.
// Creates no elements, so that the service worker can use it. `views.js` has the elements, by the same names.

import { t } from "../../i18n/translation.js";
import { changeText } from "../change-text.js";
import { isolateNumbers } from "../digit-groups.js";
import { call } from "./call.js";
import { location } from "./location.js";
import { media } from "./media.js";
import { paymentRequest } from "./payment-request.js";
import { poll } from "./poll.js";
import { text } from "./text.js";
import { unknown } from "./unknown.js";
import { unreadable } from "./unreadable.js";

/** @import { Message } from "../../../client/rookery.js" */
/** @import { ArchivedMessage } from "../../archive/archive.js" */
/** @import { ExportedMessage } from "../../archive/page.js" */
/** @import { NameOf } from "../message-text.js" */

/**
 * Entry of the table. Each member is required, so that no kind misses a feature by accident.
 *
 * @typedef {object} Kind
 * @property {(message: Message) => boolean} accepts Whether the body is usable. Other programs can write anything.
 * @property {(message: Message, nameOf: NameOf) => string} preview One line, for the list, quotes and notifications.
 * @property {(message: Message) => { icon?: string, emoji?: string }} sign Stands before the preview: in the page, and in notifications.
 * @property {(message: Message) => string} searchText
 * @property {(message: Message) => string | undefined} forward Body of a copy. Undefined if the kind cannot be forwarded.
 * @property {boolean} isEditable Whether the author can change the text.
 * @property {boolean} isWithheld Whether a message request shows only the preview.
 * @property {(message: Message, nameOf: NameOf) => Partial<ExportedMessage> | Promise<Partial<ExportedMessage>>} export Own fields in an export.
 * @property {(fields: Record<string, any>) => Imported | "note" | undefined} import Reads these fields. A note is only counted.
 *   Undefined if they are damaged.
 */
/** @typedef {Pick<ArchivedMessage, "text" | "poll" | "content">} Imported */

/** Entries by the field `kind` of a message. */
export const KINDS = { text, media, poll, location, call, "payment-request": paymentRequest, mls: unreadable };

/** Returns the entry of this name. @param {unknown} name @returns {Kind} */
export const kindNamed = (name) =>
  Object.hasOwn(KINDS, `${name}`) ? KINDS[/** @type {keyof typeof KINDS} */ (name)] : unknown;

/** Returns the entry of a message that is not erased. @param {Message} message */
export function kindOf(message) {
  const kind = kindNamed(message.kind);
  return kind.accepts(message) ? kind : unknown;
}

/** @param {Message} message */
export const isForwardable = (message) => !message.erased && kindOf(message).forward(message) !== undefined;

/** One line that stands for a message in the list, in a quote and in the input. @param {Message} message @param {NameOf} nameOf @param {string} me */
export function preview(message, nameOf, me) {
  if (message.change) return changeText(message.change, nameOf, me);
  if (message.erased) return message.erasure ? t("Deleting for everyone…") : t("Message deleted");
  if (message.blocked) return t("Message from a blocked person");
  try {
    return isolateNumbers(kindOf(message).preview(message, nameOf));
  } catch (error) {
    // One message must not blank the list of chats.
    console.error("cannot show a message:", error);
    return unknown.preview(message, nameOf);
  }
}

/** Emoji before the preview in a notification, which shows no icons. @param {Message} message */
export function signEmoji(message) {
  const emoji = !message.erased && kindOf(message).sign(message).emoji;
  return emoji ? `${emoji} ` : "";
}

/** Text in which a search looks. @param {Message} message */
export const searchText = (message) =>
  message.change || message.erased || message.blocked ? "" : kindOf(message).searchText(message);
