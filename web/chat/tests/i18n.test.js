// Tests of the translations: the choice of the language, the collected phrases, and the catalogues.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { IntlMessageFormat } from "intl-messageformat";
import { readCatalogues } from "../../bundler/catalogues.js";
import { collectPhrases, ENGLISH_FILE, NOTE, phrasesOf, withoutStale } from "../../tools/phrases.js";
import { directionOf, languageName, matchLanguage, regionalTag } from "../i18n/language.js";
import { formatList, listNodes, t, tNodes } from "../i18n/translation.js";

const phrases = await collectPhrases();
const catalogues = await readCatalogues();

/** Returns all placeholders of a text, also nested ones. Fails on invalid syntax. @param {string} text */
function placeholdersOf(text) {
  /** @type {(elements: any[]) => any[]} */
  const flatten = (elements) =>
    elements.flatMap((each) => [each, ...Object.values(each.options ?? {}).flatMap(({ value }) => flatten(value))]);
  // The type 0 is plain text, and `#` has no value.
  return flatten(IntlMessageFormat.__parse(text, { ignoreTag: true })).filter(({ type, value }) => type !== 0 && value);
}

/** Returns the names of placeholders, with the cases of each `select`. @param {any[]} placeholders */
function namesOf(placeholders) {
  const names = placeholders.map(
    ({ value, options = {}, pluralType }) => `${value} ${pluralType ? "" : Object.keys(options).sort()}`,
  );
  return [...new Set(names)].sort().join();
}

/** Returns the plural forms of the numbers up to 199. `other` can stand for `zero`. @param {string} language */
function pluralFormsOf(language) {
  const rules = new Intl.PluralRules(language);
  return [...new Set(Array.from({ length: 200 }, (_, count) => rules.select(count)))].filter((form) => form !== "zero");
}

/** Returns the faults of a catalogue's texts. @param {string} language @param {Record<string, string>} catalogue @param {Record<string, string>} english */
function faultsOf(language, catalogue, english) {
  // An English phrase leaves out `one` if its number is never 1.
  const forms = language === "en" ? [] : pluralFormsOf(language);
  return Object.keys(english).flatMap((key) => {
    if (!catalogue[key]) return [];
    try {
      const placeholders = placeholdersOf(catalogue[key]);
      if (namesOf(placeholders) !== namesOf(placeholdersOf(english[key]))) return [`other placeholders: ${key}`];
      const missing = forms.filter((form) =>
        placeholders.some(({ pluralType, options }) => pluralType && !options[form]),
      );
      return missing.map((form) => `no plural form ${form}: ${key}`);
    } catch (error) {
      return [`${error}: ${key}`];
    }
  });
}

test("en.json has the phrases of the source", async () => {
  const written = JSON.parse(await readFile(ENGLISH_FILE, "utf8"));
  assert.deepEqual(written, phrases, "en.json is out of date: run `npm run phrases`");
});

test("each language has a catalogue with all phrases, and no others", () => {
  assert.equal(Object.keys(catalogues).join(" "), "ar de es fr hi id ja pt ru zh");
  for (const [language, catalogue] of Object.entries(catalogues)) {
    const missing = Object.keys(phrases).filter((key) => !catalogue[key]);
    assert.ok(!missing.length, `${language}.json lacks:\n${missing.join("\n")}`);
    const stale = Object.keys(catalogue).length - Object.keys(withoutStale(catalogue, phrases)).length;
    assert.equal(stale, 0, `${language}.json has unused phrases: run \`npm run phrases\``);
  }
});

test("each text has valid syntax, the placeholders of its English phrase, and the plural forms of its language", () => {
  for (const [language, catalogue] of Object.entries({ en: phrases, ...catalogues }))
    assert.deepEqual({ [language]: faultsOf(language, catalogue, phrases) }, { [language]: [] });
});

test("a catalogue loses its unused phrases, and keeps its note", () => {
  const kept = { [NOTE]: "Machine-made", Yes: "Ja" };
  assert.deepEqual(withoutStale({ ...kept, Gone: "Weg" }, { Yes: "Yes", No: "No" }), kept);
});

test("the check of a catalogue finds missing plural forms, invalid syntax and other placeholders", () => {
  const key = "{count, plural, one {# by {name}} other {# by {name}}}";
  const faults = (/** @type {Record<string, string>} */ catalogue) => faultsOf("de", catalogue, { [key]: key }).join();
  assert.equal(faults({ [key]: "{name}: {count, number}" }), "");
  assert.match(faultsOf("ru", { [key]: key }, { [key]: key }).join(), /form many.*form few/);
  assert.match(faults({ [key]: "{count, plural, one {# von {name}}}" }), /MISSING_OTHER_CLAUSE/);
  assert.match(faults({ [key]: "{count, plural, other {# von {Name}}}" }), /other placeholders/);
});

test("a phrase is collected with its context, and must be a literal", () => {
  assert.deepEqual(phrasesOf("a.js", 'f(t("Call", {}, "verb"), tNodes("{name} left", { name }));'), [
    ["verb|Call", "Call"],
    ["{name} left", "{name} left"],
  ]);
  assert.throws(() => phrasesOf("a.js", "\nt(label);"), /a\.js:2: .* literals/);
});

test("the earliest wish with a catalogue decides the language", () => {
  const offered = ["en", "de", "pt-PT", "pt-BR"];
  assert.equal(matchLanguage(["fr", "de-AT", "en"], offered), "de");
  assert.equal(matchLanguage(["en-US", "de"], offered), "en");
  assert.equal(matchLanguage(["pt-br"], offered), "pt-BR");
  assert.equal(matchLanguage(["fr"], offered), "en");
});

test("dates and numbers have the region that the browser names for the language", () => {
  const wishes = ["es", "es-MX", "pt-PT", "pt-BR", "zh-Hant-TW", "en-US@posix"];
  const tags = ["es", "pt", "zh", "de", "en"].map((language) => regionalTag(language, wishes));
  assert.deepEqual(tags, ["es-MX", "pt-PT", "zh-Hant-TW", "de", "en-GB"]);
});

test("each language has its own name", () => {
  assert.deepEqual(["es", "ru", "ja", "id"].map(languageName), ["Español", "Русский", "日本語", "Bahasa Indonesia"]);
});

test("the script of a language decides its direction", () => {
  assert.deepEqual(["en", "ar", "he", "fa-IR", "az", "az-Arab"].map(directionOf), [
    "ltr",
    "rtl",
    "rtl",
    "rtl",
    "ltr",
    "rtl",
  ]);
});

test("values are never read as syntax, and elements keep their places", () => {
  assert.equal(t("Delete {name}?", { name: "{x} <b> '" }), "Delete {x} <b> '?");
  const [ann, bob] = /** @type {any[]} */ ([{ name: "Ann" }, { name: "Bob" }]);
  assert.deepEqual(tNodes("{names} left", { names: listNodes([ann, bob], "conjunction") }), [
    ann,
    " and ",
    bob,
    " left",
  ]);
  assert.equal(formatList(["Ann", "Bob", "Cy"]), "Ann, Bob, Cy");
});
