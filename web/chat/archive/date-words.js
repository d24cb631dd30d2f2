// Words in time stamps: months and parts of the day, in the languages that the browser's `Intl` knows.

import { wordsOf } from "./time-stamp.js";

/**
 * Meaning of the words of one stamp.
 *
 * @typedef {object} Meaning
 * @property {number} [month] 1 to 12.
 * @property {readonly number[]} [hours] Hours of 24 that belong to the part of the day.
 * @property {string} unknown Remaining words.
 */
/** Words of a language, without spaces. @typedef {{ months: Map<string, number>, periods: Map<string, number[]> }} Vocabulary */

const LOCALES =
  `af am ar ar-DZ ar-MA ar-SY as az be bg bn bs ca cs cy da de de-AT el en en-AU en-GB es es-MX et eu fa fi
  fil fr fr-CA ga gl gu ha he hi hr hu hy id is it ja ka kk km kn ko ky lo lt lv mk ml mn mr ms my nb ne nl or pa pl ps
  pt pt-PT ro ru si sk sl so sq sr sr-Latn sv sw ta te th tr uk ur uz vi yo zh zh-TW zu ar-u-ca-islamic-umalqura`.split(
    /\s+/,
  );

export const MORNING = Array.from({ length: 12 }, (_, hour) => hour);
export const AFTERNOON = MORNING.map((hour) => hour + 12);

/** Halves of the day in every vocabulary. Phones write them, but not all versions of `Intl` do. */
const HALVES = [
  ["am", "pm"],
  ["vorm", "nachm"],
  ["오전", "오후"],
  ["дп", "пп"],
  ["قبلازظهر", "بعدازظهر"],
];
/** Shorter parts of the day, for the same reason. */
const PARTS = { midnight: [0], 半夜: [0], 午夜: [0], 傍晚: [17, 18] };
/** Words for "at", "o'clock", "year" and the like. */
const FILLERS = new Set(
  "a à alle às at de h kl klo las o om pukul s u uhr um в г р ч هـ น 年 月 日 分 秒 년 월 일 분 초".split(" "),
);

/** @type {Vocabulary[] | undefined} */
let vocabularies;

/**
 * Translates the words of all stamps of a chat with the languages that know most of them. Returns several translations if
 * these languages disagree: `listopad` is October in Croatian and November in Czech.
 *
 * @param {readonly string[]} phrases Different `words` of the stamps.
 * @param {boolean} hasMonths Whether months are written as words.
 * @returns {Map<string, Meaning>[]}
 */
export function translationsOf(phrases, hasMonths) {
  const translate = (/** @type {Vocabulary} */ vocabulary) =>
    new Map(phrases.map((phrase) => [phrase, meaningOf(phrase, vocabulary, hasMonths)]));
  const unknownIn = (/** @type {Map<string, Meaning>} */ translation) =>
    [...translation.values()].reduce((sum, { unknown }) => sum + unknown.length, 0);
  const basic = translate(basicVocabulary());
  if (!unknownIn(basic)) return [basic];
  vocabularies ??= Intl.DateTimeFormat.supportedLocalesOf(LOCALES).map(vocabularyOf);
  const all = vocabularies.map(translate);
  const least = Math.min(...all.map(unknownIn));
  const best = all.filter((translation) => unknownIn(translation) === least);
  return [...new Map(best.map((translation) => [JSON.stringify([...translation]), translation])).values()];
}

/** @param {string} phrase @param {Vocabulary} vocabulary @param {boolean} hasMonths @returns {Meaning} */
function meaningOf(phrase, { months, periods }, hasMonths) {
  const words = phrase.split(" ");
  const month = hasMonths ? takeLongest(words, months) : undefined;
  const hours = takeLongest(words, periods);
  return { month, hours, unknown: words.filter((word) => !FILLERS.has(word)).join("") };
}

/** Removes the longest known row of words, and returns its value. @template T @param {string[]} words @param {Map<string, T>} known */
function takeLongest(words, known) {
  for (let length = Math.min(words.length, 4); length > 0; length--) {
    for (let start = 0; start + length <= words.length; start++) {
      const key = words.slice(start, start + length).join("");
      if (!key || !known.has(key)) continue;
      words.splice(start, length);
      return known.get(key);
    }
  }
  return undefined;
}

/** @returns {Vocabulary} */
function basicVocabulary() {
  const periods = new Map(Object.entries(PARTS));
  for (const [early, late] of HALVES) periods.set(early, MORNING).set(late, AFTERNOON);
  return { months: new Map(), periods };
}

/** @param {string} locale @returns {Vocabulary} */
function vocabularyOf(locale) {
  const { months, periods } = basicVocabulary();
  const formatOf = (/** @type {Intl.DateTimeFormatOptions} */ options) =>
    new Intl.DateTimeFormat(locale, { ...options, timeZone: "UTC", numberingSystem: "latn" });
  const keyOf = (text = "") => wordsOf(text).replaceAll(" ", "");
  const numeric = formatOf({ month: "numeric" });
  for (const named of [formatOf({ month: "short", day: "numeric" }), formatOf({ month: "long", day: "numeric" })]) {
    for (let index = 0; index < 12; index++) {
      const at = Date.UTC(2024, index, 25);
      const month = Number(/\d+/.exec(numeric.format(at))?.[0] ?? index + 1);
      // Hebrew joins a letter to the name of the month.
      months.set(keyOf(partOf(named, at, "month")), month).set(keyOf(named.format(at)), month);
    }
  }
  for (const dayPeriod of /** @type {const} */ ([undefined, "short", "long"])) {
    const format = formatOf({ hour: "numeric", minute: "numeric", hourCycle: "h12", dayPeriod });
    // Noon has a word of its own.
    for (const hour of [12, ...[...MORNING, ...AFTERNOON].map((full) => full + 0.5)]) {
      const key = keyOf(partOf(format, hour * 3_600_000, "dayPeriod"));
      periods.set(key, [...new Set(periods.get(key)).add(Math.floor(hour))]);
    }
  }
  return { months, periods };
}

/** @param {Intl.DateTimeFormat} format @param {number} at @param {Intl.DateTimeFormatPartTypes} wanted */
export const partOf = (format, at, wanted) => format.formatToParts(at).find(({ type }) => type === wanted)?.value;
