// Translation: gives each text of the chat in the user's language.

import { IntlMessageFormat } from "intl-messageformat";

/** @type {Map<string, IntlMessageFormat>} */
const formats = new Map();

/** @param {string} phrase @param {string} [context] */
function formatOf(phrase, context) {
  const key = context ? `${context}|${phrase}` : phrase;
  const format = formats.get(key) ?? new IntlMessageFormat(phrase, "en", undefined, { ignoreTag: true });
  formats.set(key, format);
  return format;
}

/**
 * Returns a text in the user's language.
 *
 * @param {string} phrase English text in ICU syntax, as a literal.
 * @param {Record<string, string | number | boolean | undefined>} [values] Values of the placeholders.
 * @param {string} [context] Meaning of a phrase that has several, such as `verb`.
 */
export const t = (phrase, values, context) => String(formatOf(phrase, context).format(values));

/**
 * Returns the parts of a text in the user's language, for placeholders that are elements.
 *
 * @param {string} phrase @param {Record<string, Node | string | number | boolean | undefined>} values
 * @returns {(Node | string)[]}
 */
export const tNodes = (phrase, values) => [/** @type {Node | string} */ (formatOf(phrase).format(values))].flat();

/** Returns names as a list without a conjunction. @param {string[]} items */
export const formatList = (items) => new Intl.ListFormat("en", { type: "unit", style: "short" }).format(items);
