// User names: makes names that the cluster accepts from the names of people.

import { transliterate } from "./transliteration.js";

/** Names of users, as the cluster accepts them. */
export const USER = "[a-z0-9._\\-]{1,64}";
/** Latin letters that Unicode does not divide into a letter and its mark. @type {Record<string, string>} */
const LETTERS = { ı: "i", ß: "ss", æ: "ae", œ: "oe", ø: "o", ð: "d", đ: "d", ł: "l", þ: "th" };
/** Length of a chosen user name without its number. */
const STEM_MAX = 40;
/** Digits of the random numbers that are tried one after another. */
const DIGITS = [2, 3, 4, 8];

/**
 * Makes a user name of any text: `Mia Bergström` becomes `mia.bergstrom`.
 *
 * @param {string} text
 * @param {string} [keep] Further characters that stay as they are. A leading `@` is always removed.
 */
export function userFrom(text, keep = "") {
  const plain = text
    .normalize("NFD")
    .replace(/\p{M}/gu, "")
    .trim()
    .toLowerCase()
    .replace(/[ıßæœøðđłþ]/g, (letter) => LETTERS[letter] ?? "");
  if (keep) return plain.replace(/^@/, "").replace(/\s+/g, ".");
  return plain.replace(/[^a-z0-9]+/g, ".").replace(/^\.|\.$/g, "");
}

/** Returns the user name for a person, without a number. @param {string} name */
export const stemOf = (name) => userFrom(userFrom(transliterate(name.toLowerCase())).slice(0, STEM_MAX));

/** Returns the user names to try for a person, the best first. A name without a Latin form gives `user` and a number. @param {string} name */
export function userNamesFor(name) {
  const stem = stemOf(name);
  const numbers = DIGITS.map((digits) => Math.floor(10 ** (digits - 1) * (1 + 9 * Math.random())));
  return /[a-z]/.test(stem)
    ? [stem, ...numbers.map((number) => stem + number)]
    : numbers.slice(1).map((number) => `user${number}`);
}
