// Names in mentions: the input shows the names of members, and messages have their user names.
// The input never has a nickname, because a mention that is edited leaves as it is.

import { fold } from "../../client/internal.js";
import { cleanName } from "../ui/namesakes.js";

/** @typedef {{ user: string, name?: string, nickname?: string }} Member */

/**
 * Returns the name by which the input shows a member. It is the user name if the other one could mean somebody else.
 *
 * @param {Member} member @param {readonly Member[]} members
 */
export function labelOf({ user, name = "" }, members) {
  const label = cleanName(name);
  const begin = `${fold(label)} `;
  const isTaken = (/** @type {Member} */ other) =>
    other.user !== user && [other.user, cleanName(other.name ?? "")].some((each) => begin.startsWith(`${fold(each)} `));
  return /^[\p{L}\p{N}][^@`\n]*$/u.test(label) && !members.some(isTaken) ? label : user;
}

/** Replaces the text after each `@`, except in code. @param {string} text @param {[old: string, next: string][]} pairs */
function replaceMentions(text, pairs) {
  if (!pairs.length) return text;
  const next = new Map(pairs);
  const choices = [...next.keys()]
    .sort((a, b) => b.length - a.length)
    .map((old) => old.replace(/[\\^$.*+?()[\]{}|/]/g, "\\$&"));
  const mention = new RegExp(
    `\`[^\`]+\`|(?<![\\p{sc=Latin}\\w@./-])@(${choices.join("|")})(?![._-]*[\\p{L}\\p{M}\\p{N}])`,
    "gu",
  );
  return text.replace(mention, (all, old) => (old ? `@${next.get(old)}` : all));
}

/** Turns the text of the input into that of a message. @param {readonly Member[]} members @param {string} text */
export function withUserNames(members, text) {
  const named = members.filter(({ name }) => name && text.includes(`@${cleanName(name)}`));
  return replaceMentions(
    text,
    named.map((member) => [labelOf(member, members), member.user]),
  );
}

/** Turns the text of a message into that of the input. @param {readonly Member[]} members @param {string} text */
export function withNames(members, text) {
  const named = members.filter(({ user }) => text.includes(`@${user}`));
  return replaceMentions(
    text,
    named.map((member) => [member.user, labelOf(member, members)]),
  );
}
