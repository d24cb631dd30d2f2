// Catalogues: the translations of the chat, one JSON file for each language in `chat/i18n`.

import { createHash } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";

/** Catalogues by language tag. @typedef {Record<string, import("../chat/i18n/language.js").Catalogue>} Catalogues */

const FOLDER = new URL("../chat/i18n/", import.meta.url);

/** Returns the catalogues of all languages but English, whose phrases are in the source. @returns {Promise<Catalogues>} */
export async function readCatalogues() {
  const names = (await readdir(FOLDER)).filter((name) => name.endsWith(".json") && name !== "en.json").sort();
  const read = async (/** @type {string} */ name) => JSON.parse(await readFile(new URL(name, FOLDER), "utf8"));
  return Object.fromEntries(await Promise.all(names.map(async (name) => [name.slice(0, -5), await read(name)])));
}

/** Returns the served file of each catalogue. Its name has a hash of its text. @param {Catalogues} catalogues */
export function catalogueFiles(catalogues) {
  return Object.entries(catalogues).map(([language, catalogue]) => {
    const text = JSON.stringify(catalogue);
    const hash = createHash("sha256").update(text).digest("hex").slice(0, 8).toUpperCase();
    return { language, name: `${language}-${hash}.json`, text };
  });
}
