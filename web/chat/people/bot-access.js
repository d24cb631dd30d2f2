// Access of bots in groups: its names, and the warning about members with an older client.

import { formatList, t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";

/** @import { BotProfile, Chat } from "../../client/rookery.js" */

/** Members that the warning names. */
const NAMES_MAX = 5;

/** Name and consequence of each access. @type {Record<BotProfile["access"], [name: string, consequence: string]>} */
export const ACCESS = {
  write: [t("Only writes"), t("It gets no keys for the messages of others in groups. It reads its own chats.")],
  read: [t("Reads everything"), t("It reads all messages in its groups, like any member.")],
};

/** Returns the members whose clients encrypt for a bot that only writes. @param {Chat} chat @param {string} conv @returns {Promise<string[]>} */
export async function loadOutdated(chat, conv) {
  return (await chat.call("GET /v1/groups/{group}/outdated", { group: conv.slice(2) })).users;
}

/** @param {readonly string[]} users @param {(user: string) => string} nameOf */
export function outdatedWarning(users, nameOf) {
  const names = users.slice(0, NAMES_MAX).map(nameOf);
  const count = users.length - names.length;
  if (count) names.push(t("{count, plural, one {# other member} other {# other members}}", { count }));
  const text = t(
    "An older app also encrypts its messages for bots that only write. These members must reload or update it on all their devices: {names}",
    { names: formatList(names) },
  );
  return el("p", { class: "hint outdated", role: "status" }, icon("lock-open"), el("span", { text }));
}
