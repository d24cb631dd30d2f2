// Browser versions: the oldest browsers in which the pages must work. `browserslist` in package.json names them.

import { readFileSync } from "node:fs";
import { transform } from "esbuild";

/** @type {{ browserslist: string[] }} */
const { browserslist } = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8"));

/** Versions by the names of Browserslist, such as `{ ios_saf: "17.5" }`. @type {Record<string, string>} */
export const OLDEST = Object.fromEntries(browserslist.map((line) => line.split(" ")));

/** Options with which esbuild rewrites newer syntax, adds the prefixes of styles, and refuses all that it cannot rewrite. */
export const FOR_OLDEST = {
  target: Object.entries(OLDEST).map(([name, version]) => name.replace("_saf", "") + version),
  // esbuild demands the newest version of Unicode for this. MDN's data has it in all of these browsers.
  supported: { "regexp-unicode-property-escapes": true },
  logOverride: { "unsupported-regexp": /** @type {const} */ ("error") },
};

/** Rejects if a script that is served as it is written has newer syntax. @param {string} path @param {Uint8Array | string} text */
export async function refuseNewerSyntax(path, text) {
  const options = { sourcefile: path, logLevel: /** @type {const} */ ("silent") };
  const [written, rewritten] = await Promise.all([
    transform(text, options),
    transform(text, { ...options, ...FOR_OLDEST }),
  ]);
  if (written.code !== rewritten.code)
    throw new Error(`${path} has syntax that one of these browsers lacks: ${browserslist.join(", ")}`);
}
