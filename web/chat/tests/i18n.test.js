// Tests of the translations: the choice of the language, the collected phrases, and the catalogues.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { IntlMessageFormat } from "intl-messageformat";
import { readCatalogues } from "../../bundler/catalogues.js";
import { collectPhrases, ENGLISH_FILE, phrasesOf } from "../../tools/phrases.js";
import { directionOf, matchLanguage } from "../i18n/language.js";
import { formatList, listNodes, t, tNodes } from "../i18n/translation.js";

/** Key of a catalogue's note about its origin, for example that a machine has made it. */
const NOTE = "@note";

const phrases = await collectPhrases();

/** Returns the sorted names of the placeholders. Fails on invalid syntax. @param {string} text @param {string} language */
function placeholdersOf(text, language) {
  /** @type {(elements: any[]) => string[]} */
  const namesIn = (elements) =>
    elements.flatMap(({ type, value, options = {} }) => [
      // The type 0 is plain text, and `#` has no value.
      ...(type !== 0 && value ? [value] : []),
      ...Object.values(options).flatMap((option) => namesIn(option.value)),
    ]);
  return [...new Set(namesIn(new IntlMessageFormat(text, language, undefined, { ignoreTag: true }).getAst()))].sort();
}

/** Returns the faults of a catalogue. @param {string} language @param {Record<string, string>} catalogue @param {Record<string, string>} english */
function faultsOf(language, catalogue, english) {
  return Object.entries(catalogue).flatMap(([key, text]) => {
    if (key === NOTE || !text) return [];
    if (!Object.hasOwn(english, key)) return [`unknown phrase: ${key}`];
    try {
      const isSame = `${placeholdersOf(text, language)}` === `${placeholdersOf(english[key], "en")}`;
      return isSame ? [] : [`other placeholders: ${key}`];
    } catch (error) {
      return [`${error}: ${key}`];
    }
  });
}

test("en.json has the phrases of the source", async () => {
  const written = JSON.parse(await readFile(ENGLISH_FILE, "utf8"));
  assert.deepEqual(written, phrases, "en.json is out of date: run `npm run phrases`");
});

test("each catalogue has valid syntax, and the placeholders of the English phrases", async () => {
  for (const [language, catalogue] of Object.entries({ en: phrases, ...(await readCatalogues()) }))
    assert.deepEqual(faultsOf(language, catalogue, phrases), [], language);
});

test("the check of a catalogue finds unknown phrases, invalid syntax and other placeholders", () => {
  const key = "{count, plural, one {# by {name}} other {# by {name}}}";
  const faults = (/** @type {Record<string, string>} */ catalogue) => faultsOf("de", catalogue, { [key]: key }).join();
  assert.equal(faults({ [key]: "{name}: {count, number}" }), "");
  assert.match(faults({ Gone: "Weg" }), /unknown phrase/);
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
