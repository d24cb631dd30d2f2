// Translation: gives each text of the chat in the user's language.
//
// A phrase is an English text in ICU message syntax, and is its own key. `npm run phrases` collects the phrases of the source
// into `en.json`. Each other file `TAG.json` in this folder is the catalogue of a language, and the bundler finds it by itself.
// A phrase that a catalogue lacks stays English.
//
// first-paint.js loads the catalogue before it starts the app, so constants may call `t`. The service worker cannot wait
// at its start: it calls `useLanguage` for each notification, and its modules call `t` only inside functions.
// first-paint.js and browser-check.js run without this module, and look up their few plain phrases themselves.

import { IntlMessageFormat } from "intl-messageformat";
import { directionOf, ENGLISH, loadCatalogue, pageLanguage, regionalTag } from "./language.js";
import { useShownValues, withShownValues } from "./placeholders.js";

/** Part of a text. @typedef {Node | string} Part */

/** Tag of the language in use. */
export let language = pageLanguage().language;

const browserLanguages = globalThis.navigator?.languages ?? [];

/** Tag for dates and numbers: the language in use, with the user's region. */
export let locale = regionalTag(language, browserLanguages);

/** @type {"ltr" | "rtl"} */
let direction = language === ENGLISH ? "ltr" : directionOf(language);

/** @type {Intl.NumberFormat | undefined} */
let numbers;

/** @type {import("./language.js").Catalogue} */
let catalogue = pageLanguage().catalogue;

/** Parsed texts by their keys. @type {Map<string, IntlMessageFormat>} */
const formats = new Map();

/** Loads a language for all further texts. They are English if its catalogue does not arrive. @param {string} wanted */
export async function useLanguage(wanted) {
  if (wanted === language) return;
  const loaded = await loadCatalogue(wanted);
  language = loaded ? wanted : ENGLISH;
  locale = regionalTag(language, browserLanguages);
  direction = directionOf(language);
  numbers = undefined;
  catalogue = loaded ?? {};
  formats.clear();
}

/**
 * Returns a text in the user's language.
 *
 * @param {string} phrase English text in ICU syntax, as a literal.
 * @param {Record<string, string | number | boolean | undefined>} [values] Values of the placeholders.
 * @param {string} [context] Meaning of a phrase that has several, such as `verb`.
 */
export const t = (phrase, values, context) => String(translate(phrase, values, context));

/**
 * Returns the parts of a text in the user's language, for placeholders that are elements.
 *
 * @param {string} phrase @param {Record<string, Part | Part[] | number | boolean | undefined>} values
 * @returns {Part[]}
 */
export const tNodes = (phrase, values) => [/** @type {Part} */ (translate(phrase, values))].flat(2);

/** Returns a number with the digits and separators of the user's region. @param {number} value */
export const formatNumber = (value) => (numbers ??= new Intl.NumberFormat(locale)).format(value);

/** Returns names as a short list. @param {string[]} items */
export const formatList = (items) => listNodes(items, "unit").join("");

/**
 * Returns the parts of a list, for items that can be elements.
 *
 * @param {Part[]} items @param {"conjunction" | "unit"} type A conjunction has *and* before its last item.
 * @returns {Part[]}
 */
export function listNodes(items, type) {
  // The type `unit` of `Intl` has no commas in Chinese, Japanese and Russian.
  const format = new Intl.ListFormat(language, { style: type === "unit" ? "narrow" : "long" });
  return format
    .formatToParts(items.map((_, index) => String(index)))
    .map((part) => (part.type === "element" ? items[Number(part.value)] : part.value));
}

/** @param {string} phrase @param {Record<string, unknown>} [values] @param {string} [context] */
function translate(phrase, values, context) {
  const key = context ? `${context}|${phrase}` : phrase;
  // Translation tools write an empty text for a missing one.
  const text = Object.hasOwn(catalogue, key) ? catalogue[key] : "";
  let format = formats.get(key);
  if (!format) {
    // An English phrase needs the English rules for plurals.
    const tag = text || language === ENGLISH ? locale : ENGLISH;
    format = new IntlMessageFormat(text || phrase, tag, undefined, { ignoreTag: true });
    useShownValues(format.getAst());
    formats.set(key, format);
  }
  return format.format(values && withShownValues(values, text, direction, formatNumber));
}
