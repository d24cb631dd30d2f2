// Library for a walk: client and encryption as a function of a page's globals. Each call gives a tab its own copy.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { build } from "esbuild";
import { UNUSED_PACKAGES } from "../../bundler/unused-packages.js";
import { WEB } from "../../bundler/bundle.js";
import { lacks, withSources } from "../upgrades/released-sources.js";

const ENTRY = `
  export { openChat } from "./client/rookery.js";
  export { createCode, openSeal } from "./e2ee/seal.js";
  export { announce } from "./chat/encryption/new-device-announcement.js";`;

const GLOBALS = `AbortController, AbortSignal, Blob, BroadcastChannel, Date, IDBKeyRange, Math, WebSocket, clearInterval, clearTimeout, console, crypto, fetch, indexedDB,
  localStorage, navigator, performance, sessionStorage, setInterval, setTimeout`;

/**
 * Bundles the sources of a folder. A `bug` replaces the text `from` in one `file` with `to`. Both can be lists.
 * `globals` names further globals of the page, and `stubs` has the source of each module that is replaced.
 */
export async function libraryOf(folder = WEB, bug = undefined, entry = ENTRY, { globals = [], stubs = {} } = {}) {
  const stub = ({ onLoad }) => {
    for (const [file, contents] of Object.entries(stubs))
      onLoad({ filter: new RegExp(`${file}$`) }, () => ({ contents }));
  };
  const plant = ({ onLoad }) =>
    onLoad({ filter: new RegExp(`${bug.file}$`) }, async ({ path }) => {
      let contents = await readFile(path, "utf8");
      for (const [i, from] of [bug.from].flat().entries()) {
        if (!contents.includes(from)) throw new Error(`${bug.file} lacks the place of the planted bug: ${from}`);
        contents = contents.replace(from, [bug.to].flat()[i]);
      }
      return { contents };
    });
  const { outputFiles } = await build({
    stdin: { contents: entry, resolveDir: folder },
    nodePaths: [join(WEB, "node_modules")],
    plugins: [{ name: "stubs", setup: stub }, ...(bug ? [{ name: "bug", setup: plant }] : [])],
    bundle: true,
    write: false,
    format: "iife",
    globalName: "library",
    external: UNUSED_PACKAGES,
    define: { "import.meta.url": '"file:///"' },
    logLevel: "error",
  });
  return new Function(
    "globalThis",
    `const { ${[GLOBALS, ...globals]} } = globalThis;\n${outputFiles[0].text}\nreturn library;`,
  );
}

/** Returns the library of a release, by default of the last one. Undefined in a clone without that commit. */
export async function releasedLibrary(older = undefined, entry = ENTRY) {
  const commit = older ?? (await readFile(join(WEB, "../.ci/previous"), "utf8")).trim();
  if (lacks(commit)) return undefined;
  return withSources(commit, ["client", "e2ee", "chat/encryption"], (folder) => libraryOf(folder, undefined, entry));
}
