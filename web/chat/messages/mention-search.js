// Mention search: finds the members whose name the user has begun after an `@`.

import { fold } from "../../client/internal.js";
import { labelOf } from "./mention-names.js";

/** @import { Member } from "./mention-names.js" */

/** Unfinished mention. Chinese and Japanese have no space before it, and their keyboards write a wide `@`. */
const BEGUN = /(?<![\p{sc=Latin}\w@./-])[@＠](?![\s-])([^@＠\n]{0,64})$/u;
/** Scripts whose names have no spaces. */
const UNSPACED = /^[\p{sc=Han}\p{sc=Hiragana}]/u;

/** Each key searches all members of a large group. @type {WeakMap<Member, string>} */
const foldedNames = new WeakMap();

/** Folds a text, and puts one space before each of its words. @param {string} text */
const withWordStarts = (text) => ` ${fold(text)}`.replace(/[\s\p{Pd}]+/gu, " ");

/** @param {Member} member */
function namesOf(member) {
  const names =
    foldedNames.get(member) ?? `${withWordStarts(member.name ?? "")}\n${withWordStarts(member.nickname ?? "")}`;
  foldedNames.set(member, names);
  return names;
}

/**
 * Returns the members for the mention before the cursor, and the place of its `@`.
 *
 * @param {readonly Member[]} members @param {string} before Text before the cursor.
 * @returns {{ start: number, found: Member[] }}
 */
export function searchMention(members, before) {
  const begun = BEGUN.exec(before);
  if (!begun || isFinished(members, begun[1])) return { start: 0, found: [] };
  const typed = fold(begun[1]);
  const words = UNSPACED.test(typed) ? withWordStarts(typed).slice(1) : withWordStarts(typed);
  const found = members.filter((member) => member.user.startsWith(typed) || namesOf(member).includes(words));
  return { start: begun.index, found };
}

/** Whether a space has ended a valid mention. Enter then sends the message. @param {readonly Member[]} members @param {string} typed */
function isFinished(members, typed) {
  const name = typed.trimEnd();
  if (name === typed) return false;
  return members.some(
    (member) => member.user === name.toLowerCase() || (member.name === name && labelOf(member, members) === name),
  );
}
