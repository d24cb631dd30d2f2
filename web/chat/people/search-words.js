// Search words: compares names without regard to case and accents, by the rules of `actors/src/directory/words.rs`.

/** Letters that Unicode does not decompose. @type {Record<string, string>} */
const LETTERS = { ß: "ss", æ: "ae", œ: "oe", þ: "th", đ: "d", ð: "d", ħ: "h", ı: "i", ł: "l", ø: "o", ς: "σ" };
/** Accents, the optional vowel marks of Hebrew and Arabic, apostrophes and invisible characters. */
const IGNORED = /[\u0300-\u036f]|[\u0591-\u05c7]|[\u064b-\u065f]|['‘’ʻʼ]|\p{Default_Ignorable_Code_Point}/gu;

/** @param {string} text */
function fold(text) {
  const plain = text.normalize("NFKD").toLowerCase().replace(IGNORED, "");
  return Array.from(plain, (letter) => LETTERS[letter] ?? letter).join("");
}

/** Splits a text at white space and commas. An `@` before a word is ignored. @param {string} text */
export function searchWords(text) {
  return fold(text)
    .split(/[\s,]/)
    .map((word) => word.replace(/^@+/, ""))
    .filter(Boolean);
}

/** Returns whether the names of a person contain each word. @param {{ user: string, title: string }} person @param {string[]} words */
export function hasWords({ user, title }, words) {
  const names = fold(`${user} ${title}`);
  return words.every((word) => names.includes(word));
}
