// Row of a found message: its chat or author, its time, and the text around the searched words.

import { t } from "../i18n/translation.js";
import { authorPrefix } from "../messages/message-nodes.js";
import { avatar, talkAvatar } from "../ui/avatar.js";
import { shortTime } from "../ui/dates.js";
import { el, emit } from "../ui/element.js";
import { fullName, fullTitle, importedName, isRequest } from "../ui/names.js";
import { excerptOf } from "./search-excerpt.js";

/** @import { Chat, Conv } from "../../client/rookery.js" */
/** @typedef {{ conv: Conv, from: string, at: number, mid?: string, text: string, expiresAt?: number, row?: HTMLElement }} Hit */

/**
 * Returns a button that emits `open-hit`.
 *
 * @param {Chat} chat @param {Hit} hit @param {readonly string[]} words
 * @param {boolean} namesChat Whether the results are of several chats.
 */
export function hitRow(chat, { conv, from, at, mid, text }, words, namesChat) {
  const author = from === chat.me.value?.user ? t("You") : authorName(chat, from);
  const title = namesChat ? chatTitle(chat, conv) : author;
  const picture = chat.conversations.value.find((each) => each.conv === conv)?.avatar;
  const row = el(
    "button",
    { type: "button", class: "item found", "data-for": mid ?? "" },
    namesChat ? talkAvatar(chat, { conv, title, avatar: picture, size: 44 }) : authorAvatar(chat, from),
    el(
      "span",
      { class: "item-text" },
      el("span", { class: "top" }, el("b", { text: title, dir: "auto" }), el("time", { text: shortTime(at) })),
      el(
        "small",
        { dir: "auto" },
        ...(author === title ? [] : authorPrefix(author)),
        ...excerptOf(text, words).map((part) => (part.isFound ? el("mark", { text: part.text }) : part.text)),
      ),
    ),
  );
  row.addEventListener("click", () => emit(row, "open-hit", { conv, mid }));
  return row;
}

/** @param {Chat} chat @param {Conv} conv */
export const chatTitle = (chat, conv) =>
  conv === `u:${chat.me.value?.user}` ? t("Notes to yourself") : fullTitle(chat, conv);

/** @param {Chat} chat @param {string} user */
export const authorName = (chat, user) => (user.startsWith("~") ? importedName(user) : fullName(chat, user));

/** @param {Chat} chat @param {string} user */
function authorAvatar(chat, user) {
  const hasPicture = !user.startsWith("~") && !isRequest(chat, `u:${user}`);
  const picture = hasPicture ? chat.person(user).value.avatar : undefined;
  return avatar({ title: authorName(chat, user), id: user, avatar: picture, size: 44 });
}
