// Top-level `await`: only a module that no other one imports may have it. While such a module waits, Safari before 27 resolves
// a repeated `import()` before the imported module has run (WebKit bug 242740). The importer then gets no exports.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { transform } from "esbuild";

/** @import { Metafile, TransformFailure } from "esbuild" */

/**
 * Rejects if a module that another one imports has a top-level `await`.
 *
 * @param {Metafile["inputs"]} inputs All modules with their imports. @param {string} folder Base of their paths.
 */
export async function refuseImportedAwait(inputs, folder) {
  const imported = new Set(Object.values(inputs).flatMap(({ imports }) => imports.map(({ path }) => path)));
  const modules = Object.keys(inputs).filter((path) => imported.has(path) && inputs[path].format === "esm");
  await Promise.all(modules.map(async (path) => refuseAwait(path, await readFile(join(folder, path), "utf8"))));
}

/** @param {string} path @param {string} text */
async function refuseAwait(path, text) {
  if (!text.includes("await")) return;
  try {
    await transform(text, { supported: { "top-level-await": false }, logLevel: "silent" });
  } catch (error) {
    const line = /** @type {TransformFailure} */ (error).errors[0]?.location?.line;
    throw new Error(
      `${path}:${line}: a top-level await in an imported module breaks the start in Safari. Move it into a function`,
      { cause: error },
    );
  }
}
