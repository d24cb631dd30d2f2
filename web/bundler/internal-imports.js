// Internal imports: replaces imports of `client/internal.js` by those of the modules behind it. esbuild would otherwise put all
// these modules into the first file of the app.

import { readFileSync } from "node:fs";

const EXPORT = /^export \{([^}]*)\} from "\.\/([^"]+)";/gm;
const IMPORT = /^import \{([^}]*)\} from "([./]+client\/)internal\.js";/gm;

/** @param {string} list */
const namesIn = (list) => list.split(",").flatMap((name) => name.trim() || []);

/** Returns a function that rewrites the text of a module. Its lines keep their numbers. */
export function directImports() {
  const declared = readFileSync(new URL("../client/internal.js", import.meta.url), "utf8").matchAll(EXPORT);
  const modules = new Map([...declared].flatMap(([, list, path]) => namesIn(list).map((name) => [name, path])));
  return (/** @type {string} */ text) =>
    text.replace(IMPORT, (written, list, folder) => {
      const statements = namesIn(list).map(
        (name) => `import { ${name} } from "${folder}${modules.get(name.split(" ")[0]) ?? "internal.js"}";`,
      );
      return statements.join(" ") + written.replace(/[^\n]/g, "");
    });
}
