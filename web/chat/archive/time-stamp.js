// Time stamps as phones write them: divides a stamp into its time, the numbers of its date, and its words.

/**
 * @typedef {object} Stamp
 * @property {number[]} date Numbers of the date, as written. Fewer than three if the month is a word or the year is missing.
 * @property {[number, number, number]} time Hour as written, minute and second.
 * @property {string} words Result of `wordsOf`: the month, the half of the day, and words such as `at`.
 * @property {string} shape Punctuation, with `9` for each number and `a` for a word at the start.
 * @property {boolean} [hasPersianDigits]
 */

/** `14:05:33`, `14 h 05 min 33`, `14時05分33`. */
const TIME = /(?<!\d)(\d\d?)(?::| ?h ?|[時时시] ?)(\d\d?)(?:(?::| min |[分분] ?)(\d\d?))?(?!\d)/;
/** `14.05.33` looks like a date, so it counts only behind the date. */
const DOTTED_TIME = /(?<!\d)(\d\d?)\.(\d\d)(?:\.(\d\d))?(?=\D*$)/;

/**
 * Returns `undefined` if the text is no time stamp.
 *
 * @param {string} text With ASCII digits.
 * @returns {Stamp | undefined}
 */
export function stampOf(text) {
  const time = TIME.exec(text) ?? DOTTED_TIME.exec(text);
  if (!time) return undefined;
  const rest = `${text.slice(0, time.index)} ${text.slice(time.index + time[0].length)}`;
  const date = rest.match(/\d+/g)?.map(Number) ?? [];
  if (!date.length || date.length > 3 || /[:[\]"]| - \D*$/.test(rest.trimEnd())) return undefined;
  return {
    date,
    time: [Number(time[1]), Number(time[2]), Number(time[3] ?? 0)],
    // `AP` before a date is the Persian era. Behind a time, it is the Finnish morning.
    words: wordsOf(rest.replace(/^AP /, "")),
    shape: (/^\d/.test(text) ? "" : "a") + text.replace(/\d+/g, "9").replace(/[\p{L}\p{M}]+\.?| /gu, ""),
  };
}

/** Words of a text in small letters, with one space between them. @param {string} text */
export const wordsOf = (text) =>
  text
    .match(/[\p{L}\p{M}]+/gu)
    ?.join(" ")
    .toLowerCase()
    .normalize("NFC") ?? "";

/** Replaces the digits of other scripts. The length stays the same. @param {string} text */
export function withAsciiDigits(text) {
  return text.replace(/(?=[\u0660-\uffff])\p{Nd}/gu, (digit) => {
    // Unicode has the ten digits of a script in one row.
    let value = 0;
    while (/\p{Nd}/u.test(String.fromCharCode(digit.charCodeAt(0) - value - 1))) value++;
    return String(value);
  });
}
