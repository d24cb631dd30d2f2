// Names of people on the screen. Display names are not unique, so strangers and namesakes also show their user names.
//
// The user's nickname for a person replaces the display name. It is private, so no text for other users may come from here.

import { language, t } from "../i18n/translation.js";
import { cleanName, firstName, Namesakes, peopleIn, withUserName } from "./namesakes.js";

/** @import { Chat, Conversation } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */

/** The page's words for the reader count as the names of a person, so that nobody passes for the reader. */
const READER = [t("You"), t("you"), t("you", {}, "object")].map((name) => ({ user: "", name }));
const readerNames = new Namesakes(READER);

/** Index, with the list and the stored profiles from which it was built. */
let cached = { list: {}, rows: new Set(), index: new Namesakes([]) };

/** Returns the index of the user's people. It stays the same object until a name or a group changes. @param {Chat} chat */
export function namesakesOf(chat) {
  const list = chat.conversations.value;
  if (list === cached.list) return cached.index;
  const { tables, user } = /** @type {Client} */ (chat);
  const convs = [`u:${user}`, ...list.map(({ conv }) => conv)];
  const nicknames = [...tables.nicknames.values()];
  const rows = new Set([...convs.map((conv) => tables.people.get(conv.replace(/^u:/, "")) ?? conv), ...nicknames]);
  const isSame = rows.size === cached.rows.size && [...rows].every((row) => cached.rows.has(row));
  cached = {
    list,
    rows,
    index: isSame
      ? cached.index
      : new Namesakes([...READER, ...peopleIn(convs, (key) => tables.people.get(key))], nicknames),
  };
  return cached.index;
}

/** Returns the name of an imported author, such as `~Gran`. It keeps its sign if it could pass for the reader. @param {string} author */
export const importedName = (author) => (readerNames.isShared(author, author.slice(1)) ? author : author.slice(1));

/** Whether a conversation is a message request. @param {Chat} chat @param {Conversation["conv"]} conv */
export const isRequest = (chat, conv) => /** @type {Client} */ (chat).requests.has(conv);

/** Returns the user's own name for a person, or an empty text. @param {Chat} chat @param {string} user */
export const nicknameOf = (chat, user) => /** @type {Client} */ (chat).tables.nicknames.get(user)?.name ?? "";

/** Returns the stored name in the profile of a conversation's other person. @param {Chat} chat @param {Conversation["conv"]} conv */
export const profileNameOf = (chat, conv) =>
  conv[0] === "u" ? /** @type {Client} */ (chat).tables.people.get(conv.slice(2))?.name : undefined;

/** Returns the name of a person, for a place that shows the user name, too. @param {{ user: string, name?: string, nickname?: string }} person */
export const plainName = ({ user, name, nickname }) => nickname || name || user;

/** @param {Chat} chat @param {string} user */
const displayName = (chat, user) => chat.person(user).value.name || user;

/** Returns `Mum`, or `Mum (@eve)` for a namesake. @param {Chat} chat @param {string} user @param {string} [name] Default: from the profile. */
export function fullName(chat, user, name = displayName(chat, user)) {
  return namesakesOf(chat).fullName(user, nicknameOf(chat, user) || name);
}

/** Returns the nickname, or the first name if no other person has it. @param {Chat} chat @param {string} user @param {string} [name] */
export function shortName(chat, user, name = displayName(chat, user)) {
  const isEnough = !nicknameOf(chat, user) && namesakesOf(chat).isFirstNameEnough(user, name);
  return isEnough ? firstName(name) : fullName(chat, user, name);
}

/** Whether the title of a conversation needs the user name beside it. @param {Chat} chat @param {Pick<Conversation, "conv" | "title">} conversation */
export function needsUserName(chat, { conv, title }) {
  if (conv[0] !== "u" || conv === `u:${chat.me.value?.user}`) return false;
  return isRequest(chat, conv) || namesakesOf(chat).isAmbiguous(conv.slice(2), title);
}

/** Returns the title of a conversation as one text. @param {Chat} chat @param {Conversation["conv"]} conv */
export function fullTitle(chat, conv) {
  const id = conv.slice(2);
  const title = chat.conversations.value.find((each) => each.conv === conv)?.title ?? id;
  return needsUserName(chat, { conv, title }) ? withUserName(id, title) : cleanName(title);
}

/** Whether a stored profile is that of a bot. Reading a person could cause a request. @param {Chat} chat @param {string} user */
export const isKnownBot = (chat, user) => !!(/** @type {Client} */ (chat).tables.people.get(user)?.bot);

/** @type {Intl.Collator | undefined} */
let collator;

/** Compares two names by the alphabet of the chat's language. @param {string} a @param {string} b */
export const compareNames = (a, b) => (collator ??= new Intl.Collator(language, { numeric: true })).compare(a, b);
