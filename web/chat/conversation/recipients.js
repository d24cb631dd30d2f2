// Recipients: the conversations to which the user can forward or share something.

import { t } from "../i18n/translation.js";
import { knownPeople } from "../people/people-picker.js";
import { isNamed, searchWords } from "../people/search-words.js";
import { talkAvatar } from "../ui/avatar.js";
import { botMarkOf } from "../ui/bot-mark.js";
import { bdi, el } from "../ui/element.js";
import { isRequest, profileNameOf } from "../ui/names.js";
import { canSend } from "../messages/permissions.js";

/** @import { Chat, Conv } from "../../client/rookery.js" */
/** @typedef {{ conv: Conv, title: string, avatar?: string }} Recipient */

/** Conversations, the newest first, and then people without one. @param {Chat} chat @param {string} [search] @returns {Recipient[]} */
export function recipientsFor(chat, search = "") {
  const me = /** @type {Conv} */ (`u:${chat.me.value?.user ?? ""}`);
  const all = new Map(
    chat.conversations.value.map(({ conv, title, avatar }) => [
      conv,
      { conv, title: conv === me ? t("Notes to yourself") : title, avatar },
    ]),
  );
  if (!all.has(me)) all.set(me, { conv: me, title: t("Notes to yourself"), avatar: undefined });
  for (const { user, title, avatar } of knownPeople(chat).values()) {
    const conv = /** @type {Conv} */ (`u:${user}`);
    if (!all.has(conv)) all.set(conv, { conv, title, avatar });
  }
  const words = searchWords(search);
  return [...all.values()].filter(
    (recipient) => isOffered(chat, recipient.conv) && isNamed(recipient, words, profileNameOf(chat, recipient.conv)),
  );
}

/**
 * Returns a listener for the conversations that calls `show` when the recipients have changed in more than their order.
 * Groups, members and names arrive later, but new messages must not move the rows below a finger.
 *
 * @param {Chat} chat @param {() => void} show
 */
export function onChangedRecipients(chat, show) {
  let shown = new Set();
  return () => {
    const rows = new Set(recipientsFor(chat).map(({ conv, avatar, title }) => `${conv} ${avatar} ${title}`));
    if (rows.size !== shown.size || [...rows].some((row) => !shown.has(row))) show();
    shown = rows;
  };
}

/** Leaves out the chats in which the user cannot write. A message would also accept a request. @param {Chat} chat @param {Conv} conv */
function isOffered(chat, conv) {
  if (conv[0] === "u") return !isRequest(chat, conv) && !chat.blocked.value.has(conv.slice(2));
  return canSend(chat.talk(conv), "text");
}

/** Returns the picture and the name for a row of a list. @param {Chat} chat @param {Recipient} recipient */
export const recipientItem = (chat, { conv, title, avatar }) => [
  talkAvatar(chat, { conv, title, avatar, size: 44 }),
  el(
    "span",
    { class: "item-text" },
    el("b", { text: title, dir: "auto" }),
    el("small", {}, conv[0] === "g" ? t("Group") : bdi(`@${conv.slice(2)}`)),
  ),
  botMarkOf(chat, conv),
];
