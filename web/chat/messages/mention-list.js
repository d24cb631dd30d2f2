// Completion of `@` and the beginning of a name, above the input of a group.

import { fold } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { avatar } from "../ui/avatar.js";
import { bdi, el } from "../ui/element.js";
import { labelOf } from "./mention-names.js";

/** @import { GroupTalk, Talk } from "../../client/rookery.js" */
/** @import { Member } from "./mention-names.js" */

const MOST = 6;
/** Unfinished mention. Chinese and Japanese have no space before it, and their keyboards write a wide `@`. */
const BEGUN = /(?<![\p{sc=Latin}\w@./-])[@＠]([\p{L}\p{M}\p{N}._-]*)$/u;

/** Whether a text begins a name of a member. Chinese and Japanese names have no spaces. @param {string} typed @param {Member} member */
function beginsName(typed, { user, name = "", nickname = "" }) {
  const text = fold(typed);
  return fold(` ${user} ${name} ${nickname}`).includes(/^[\p{sc=Han}\p{sc=Hiragana}]/u.test(text) ? text : ` ${text}`);
}

/** @param {Talk} talk @returns {readonly Member[]} */
export const membersOf = (talk) => /** @type {Partial<GroupTalk>} */ (talk).group?.value.members ?? [];

/** Suggests members other than the user. @param {() => readonly Member[]} members @param {string} me @returns {import("./completion-list.js").Source} */
export const mentionSource = (members, me) => ({
  label: t("Members"),
  suggest(before) {
    const begun = BEGUN.exec(before);
    const found = begun ? members().filter((member) => member.user !== me && beginsName(begun[1], member)) : [];
    return found.slice(0, MOST).map(({ user, name = user, nickname = name }) => ({
      nodes: [
        avatar({ title: nickname, id: user, size: 32 }),
        el("span", { class: "item-text" }, el("b", {}, bdi(nickname)), el("small", {}, bdi(`@${user}`))),
      ],
      take: (input) =>
        input.setRangeText(`@${labelOf({ user, name }, members())} `, begun?.index ?? 0, before.length, "end"),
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
