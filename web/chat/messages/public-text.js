// Public text: the text of a message for use outside its conversation, where no list makes mentions of its user names.

import { cleanName } from "../ui/namesakes.js";
import { membersOf } from "./mention-list.js";
import { partsOf, writtenText } from "./message-text.js";

/** @import { Chat, Message, Span } from "../../client/rookery.js" */

/** Returns the name that a user has chosen. A nickname is private. @param {Chat} chat @param {Pick<Message, "conv">} message @param {string} user */
export function publicName(chat, { conv }, user) {
  const member = membersOf(chat.talk(conv)).find((each) => each.user === user);
  return cleanName(member?.name || chat.person(user).value.name || "") || user;
}

/**
 * Returns the text or caption with the names of the mentioned users, and its spans at their new places.
 *
 * @param {Chat} chat @param {Message} message @returns {{ text: string, spans?: Span[] }}
 */
export function publicText(chat, message) {
  let text = "";
  let end = 0;
  /** Start of each mention in the message, and the growth of the text by its name. @type {[number, number][]} */
  const changes = [];
  for (const { text: part, user } of partsOf(writtenText(message), message.mentions)) {
    const shown = user ? `@${publicName(chat, message, user)}` : part;
    if (user) changes.push([end, shown.length - part.length]);
    text += shown;
    end += part.length;
  }
  const moved = (/** @type {number} */ at) => changes.reduce((sum, [start, by]) => sum + (start < at ? by : 0), at);
  /** @param {Span} span @returns {Span} */
  const move = ([start, length, style]) => [moved(start), moved(start + length) - moved(start), style];
  return { text, spans: message.spans?.map(move) };
}
