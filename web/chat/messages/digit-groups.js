// Digit groups: numbers such as `050 123 4567`. In a text that runs from right to left, their groups would change places.

const RIGHT_TO_LEFT = /[\p{sc=Arabic}\p{sc=Hebrew}\p{sc=Syriac}\p{sc=Thaana}\p{sc=Nko}]/u;
const GROUPS =
  /(?<!\p{Nd})(?:\+|\((?=\p{Nd}{1,5}\)))?\p{Nd}+(?:(?:\)[ \u00a0-]?|[ \u00a0]?-[ \u00a0]?|[ \u00a0])\p{Nd}+)+/gu;
/** Fewest digits of such a number. Shorter ones are ranges and lists, which follow the text. */
const DIGITS_MIN = 7;

/**
 * Returns the parts of a text, with each such number isolated.
 *
 * @template T @param {string} text @param {(number: string) => T} isolate @param {string} [around] Paragraph of the text.
 * @returns {(T | string)[]}
 */
export function withIsolatedNumbers(text, isolate, around = text) {
  if (!RIGHT_TO_LEFT.test(around)) return [text];
  const parts = [];
  let end = 0;
  for (const { 0: number, index } of text.matchAll(GROUPS)) {
    if (number.replace(/\P{Nd}/gu, "").length < DIGITS_MIN) continue;
    parts.push(text.slice(end, index), isolate(number));
    end = index + number.length;
  }
  return [...parts, text.slice(end)];
}

/** The same for places without elements, by the invisible characters of Unicode. @param {string} text */
export const isolateNumbers = (text) => withIsolatedNumbers(text, (number) => `\u2066${number}\u2069`).join("");
