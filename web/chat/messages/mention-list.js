// Completion of `@` and the beginning of a name, above the input of a group.

import { t } from "../i18n/translation.js";
import { avatar } from "../ui/avatar.js";
import { bdi, el } from "../ui/element.js";
import { labelOf } from "./mention-names.js";
import { searchMention } from "./mention-search.js";

/** @import { GroupTalk, Talk } from "../../client/rookery.js" */
/** @import { Member } from "./mention-names.js" */

const MOST = 6;

/** @param {Talk} talk @returns {readonly Member[]} */
export const membersOf = (talk) => /** @type {Partial<GroupTalk>} */ (talk).group?.value.members ?? [];

/** Suggests members other than the user. @param {() => readonly Member[]} members @param {string} me @returns {import("./completion-list.js").Source} */
export const mentionSource = (members, me) => ({
  label: t("Members"),
  suggest(before) {
    const { start, found } = searchMention(members(), before);
    const others = found.filter(({ user }) => user !== me);
    return others.slice(0, MOST).map(({ user, name = user, nickname = name }) => ({
      nodes: [
        avatar({ title: nickname, id: user, size: 32 }),
        el("span", { class: "item-text" }, el("b", {}, bdi(nickname)), el("small", {}, bdi(`@${user}`))),
      ],
      text: `@${labelOf({ user, name }, members())} `,
      start,
      end: before.length,
    }));
  },
});

/**
 * Members that a text mentions.
 *
 * @param {Talk} talk
 * @param {string} text
 */
export function mentionsIn(talk, text) {
  const words = text.toLowerCase().split(/[^\w@.-]+/u);
  return membersOf(talk)
    .map(({ user }) => user)
    .filter((user) => words.some((word) => word.replace(/[._-]+$/, "") === `@${user}` || word === `@${user}`));
}
