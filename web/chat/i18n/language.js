// Language: chooses the language of the chat, and loads its catalogue. Imports no library, because the first paint uses it.

/** Texts of one language by their keys. @typedef {Record<string, string>} Catalogue */

/** Language of the phrases in the source. It needs no catalogue. */
export const ENGLISH = "en";

/** Key of the setting in the storage of the browser. browser-check.js reads it, too. */
const SETTING = "language";

/** Scripts that are written from right to left, by their ISO 15924 codes. */
const RIGHT_TO_LEFT = ["Adlm", "Arab", "Hebr", "Nkoo", "Rohg", "Syrc", "Thaa"];

/** Addresses of the catalogues by language tag. The bundler defines the constant. @type {Record<string, string>} */
export const ADDRESSES = /** @type {any} */ (globalThis).CATALOGUES ?? {};

/** State for both copies of this module: that of the first paint, and that of the app. */
const shared = /** @type {{ pageLanguage?: { language: string, catalogue: Catalogue } }} */ (globalThis);

/** Catalogues by address, also those that still load. @type {Record<string, Promise<Catalogue> | undefined>} */
const requests = {};

/** Tags of all languages of the chat. */
export const LANGUAGES = [ENGLISH, ...Object.keys(ADDRESSES)];

/** Returns the language of a tag without its region: `pt` for `pt-BR`. @param {string} tag */
const baseOf = (tag) => tag.toLowerCase().split("-")[0];

/**
 * Returns the offered language that fits the earliest wish. Another region of the same language fits, too.
 *
 * @param {readonly string[]} wishes Language tags, the most wanted first.
 * @param {readonly string[]} offered
 */
export function matchLanguage(wishes, offered) {
  for (const wish of wishes) {
    const match =
      offered.find((tag) => tag.toLowerCase() === wish.toLowerCase()) ??
      offered.find((tag) => baseOf(tag) === baseOf(wish));
    if (match) return match;
  }
  return ENGLISH;
}

/** Returns the language for the user's setting, or else for the browser's languages. @param {string} [setting] */
export const chooseLanguage = (setting) =>
  matchLanguage([...(setting ? [setting] : []), ...navigator.languages], LANGUAGES);

/**
 * Returns the tag for dates and numbers: the language with the user's region, if the browser names one.
 *
 * @param {string} language @param {readonly string[]} wishes
 */
export function regionalTag(language, wishes) {
  // Some systems give tags that `Intl` refuses, such as `en-US@posix`.
  const regional = wishes.filter((tag) => /^[a-z]+(-[a-z]{4})?-([a-z]{2}|\d{3})$/i.test(tag));
  // Most of the world writes the day before the month.
  return regional.find((tag) => baseOf(tag) === baseOf(language)) ?? (language === ENGLISH ? "en-GB" : language);
}

/** Returns the name of a language in that language, so that its speakers find it on any page. @param {string} language */
export function languageName(language) {
  // `Intl` has only "Indonesia", which is also the country.
  if (language === "id") return "Bahasa Indonesia";
  const name = new Intl.DisplayNames(language, { type: "language" }).of(language) ?? language;
  return name.charAt(0).toLocaleUpperCase(language) + name.slice(1);
}

/** Returns the language that the user has chosen in this browser, if any. */
export function languageSetting() {
  try {
    return localStorage.getItem(SETTING) ?? undefined;
  } catch {
    // The browser forbids the storage, so nothing was chosen.
    return undefined;
  }
}

/** Stores the language for the next start of the page. @param {string} [language] Without it, the browser's languages decide. */
export function setLanguageSetting(language) {
  if (language) localStorage.setItem(SETTING, language);
  else localStorage.removeItem(SETTING);
}

/** Returns the writing direction of a language. @param {string} language */
export const directionOf = (language) =>
  RIGHT_TO_LEFT.includes(new Intl.Locale(language).maximize().script ?? "") ? "rtl" : "ltr";

/** Sets `lang` and `dir` on the root of the page. @param {string} language */
export function markPageLanguage(language) {
  Object.assign(document.documentElement, { lang: language, dir: directionOf(language) });
}

/**
 * Loads the catalogue of a language. Returns undefined for English, and after a failure.
 *
 * @param {string} language
 * @returns {Promise<Catalogue | undefined>}
 */
export async function loadCatalogue(language) {
  const address = ADDRESSES[language];
  if (!address) return undefined;
  try {
    return await (requests[address] ??= fetchCatalogue(address));
  } catch (error) {
    delete requests[address];
    console.warn(`cannot load the language ${language}:`, error);
    return undefined;
  }
}

/** Loads the catalogue for `pageLanguage`. The page is English if it does not arrive. @param {string} language */
export async function loadPageLanguage(language) {
  const catalogue = await loadCatalogue(language);
  if (catalogue) shared.pageLanguage = { language, catalogue };
  else markPageLanguage(ENGLISH);
}

/** Returns the language that the page has loaded, with its catalogue. English in a worker. */
export const pageLanguage = () => shared.pageLanguage ?? { language: ENGLISH, catalogue: {} };

/** @param {string} address @returns {Promise<Catalogue>} */
async function fetchCatalogue(address) {
  // The own requests of the service worker do not pass its cache, and upgraded nodes lack the files of its version.
  const stored = globalThis.document ? undefined : await caches.match(address);
  const answer = stored ?? (await fetch(address));
  if (!answer.ok) throw new Error(`status ${answer.status}`);
  return answer.json();
}
