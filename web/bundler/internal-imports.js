// Internal imports: replaces imports of `client/internal.js` and `client/encryption-port.js` by those of the modules behind them.
// esbuild would otherwise put all these modules into the first file of the app.

import { readFileSync } from "node:fs";

const LISTS = ["internal.js", "encryption-port.js"];
const EXPORT = /^export \{([^}]*)\} from "\.\/([^"]+)";/gm;
const IMPORT = /^import \{([^}]*)\} from "([./]+client\/)(internal\.js|encryption-port\.js)";/gm;

/** @param {string} list */
const namesIn = (list) => list.split(",").flatMap((name) => name.trim() || []);

/** Returns the module behind each name that a file exports. @param {string} file */
function modulesOf(file) {
  const declared = readFileSync(new URL(`../client/${file}`, import.meta.url), "utf8").matchAll(EXPORT);
  return new Map([...declared].flatMap(([, list, path]) => namesIn(list).map((name) => [name, path])));
}

/** Returns a function that rewrites the text of a module. Its lines keep their numbers. */
export function directImports() {
  const modules = new Map(LISTS.map((file) => [file, modulesOf(file)]));
  return (/** @type {string} */ text) =>
    text.replace(IMPORT, (written, list, folder, file) => {
      const statements = namesIn(list).map(
        (name) => `import { ${name} } from "${folder}${modules.get(file)?.get(name.split(" ")[0]) ?? file}";`,
      );
      return statements.join(" ") + written.replace(/[^\n]/g, "");
    });
}
