// Phrases: collects the literals of all calls of `t` and `tNodes` in the chat. `npm run phrases` writes them to
// `chat/i18n/en.json`, the source for translators. A phrase with a context has the key `context|phrase`.
// The command also removes unused phrases from the other catalogues, and counts their missing ones.

import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import ts from "typescript";
import { readCatalogues } from "../bundler/catalogues.js";

const CHAT = fileURLToPath(new URL("../chat/", import.meta.url));

/** Path of the English catalogue. */
export const ENGLISH_FILE = join(CHAT, "i18n/en.json");

/** Key of a catalogue's note about its origin, for example that a machine has made it. */
export const NOTE = "@note";

/** Names of the functions that translate. */
const FUNCTIONS = ["t", "tNodes"];

/**
 * Returns the keys and phrases of a module. Fails if a phrase or a context is not a literal.
 *
 * @param {string} path Name of the module in errors. @param {string} text
 */
export function phrasesOf(path, text) {
  const source = ts.createSourceFile(path, text, ts.ScriptTarget.Latest);
  /** @param {ts.Node} node */
  const literalOf = (node) => {
    if (ts.isStringLiteralLike(node)) return node.text;
    const { line } = source.getLineAndCharacterOfPosition(node.getStart(source));
    throw new Error(`${path}:${line + 1}: a phrase and its context must be string literals`);
  };
  /** @type {[key: string, phrase: string][]} */
  const found = [];
  /** @param {ts.Node} node */
  const visit = (node) => {
    if (ts.isCallExpression(node) && ts.isIdentifier(node.expression) && FUNCTIONS.includes(node.expression.text)) {
      const [first = node, , context] = node.arguments;
      const phrase = literalOf(first);
      found.push([context ? `${literalOf(context)}|${phrase}` : phrase, phrase]);
    }
    ts.forEachChild(node, visit);
  };
  visit(source);
  return found;
}

/** Returns the English catalogue of the present source, sorted by key. @returns {Promise<Record<string, string>>} */
export async function collectPhrases() {
  const paths = (await readdir(CHAT, { recursive: true })).filter((path) =>
    /^(?!tests\b|node_modules\b).*\.js$/.test(path),
  );
  const found = await Promise.all(paths.map(async (path) => phrasesOf(path, await readFile(join(CHAT, path), "utf8"))));
  return Object.fromEntries(found.flat().sort(([one], [other]) => Number(one > other) - Number(one < other)));
}

/** Returns a catalogue without unused phrases. @param {Record<string, string>} catalogue @param {Record<string, string>} phrases */
export const withoutStale = (catalogue, phrases) =>
  Object.fromEntries(Object.entries(catalogue).filter(([key]) => key === NOTE || Object.hasOwn(phrases, key)));

/** @param {string} file @param {Record<string, string>} catalogue */
const writeCatalogue = (file, catalogue) => writeFile(file, `${JSON.stringify(catalogue, null, 2)}\n`);

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const phrases = await collectPhrases();
  await writeCatalogue(ENGLISH_FILE, phrases);
  console.log(`${Object.keys(phrases).length} phrases written to ${ENGLISH_FILE}`);
  for (const [language, catalogue] of Object.entries(await readCatalogues())) {
    await writeCatalogue(join(CHAT, `i18n/${language}.json`), withoutStale(catalogue, phrases));
    const missing = Object.keys(phrases).filter((key) => !catalogue[key]);
    if (missing.length) console.log(`${language}.json lacks ${missing.length} phrases`);
  }
}
