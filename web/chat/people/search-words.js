// Search words: compares names by the rules of `actors/src/features/directory/words.rs`.

import { fold, hasAll } from "../../client/internal.js";

/** Splits a text at white space and commas. An `@` before a word is ignored. @param {string} text */
export function searchWords(text) {
  return fold(text)
    .split(/[\s,、،]/)
    .map((word) => word.replace(/^@+/, ""))
    .filter(Boolean);
}

/** Returns whether the names of a person contain each word. @param {{ user: string, title: string, name?: string }} person @param {string[]} words */
export function hasWords({ user, title, name = "" }, words) {
  return hasAll(`${user} ${title} ${name}`, words);
}

/**
 * Like `hasWords`, for a conversation. The id of a group is no name.
 *
 * @param {{ conv: string, title: string }} conversation @param {string[]} words
 * @param {string} [name] Name in the profile of the other person, if the title can be a nickname.
 */
export function isNamed({ conv, title }, words, name) {
  return hasWords({ user: conv.startsWith("u:") ? conv.slice(2) : "", title, name }, words);
}
