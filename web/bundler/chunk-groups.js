// Chunk groups: keep the number of the app's files small. esbuild puts modules into one file only if the same entry points
// import them, which gives a hundred small files. Each module therefore gets an import of the groups that load before it.

import { build } from "esbuild";
import { refuseImportedAwait } from "./top-level-await.js";

/** @import { BuildOptions, Metafile } from "esbuild" */

/** Entry of the first group: the list of conversations and the sign-in form. */
export const APP = "chat/app.js";

/** Entries of the second group: the modules that nearly every visit needs after the first page. All others are rare. */
const SESSION = [
  ...[
    "calls/loader",
    "conversation/compose-menu",
    "encryption/device-line",
    "messages/disappearing",
    "encryption/encryption",
    "ui/avatar-cache",
    "ui/long-press",
    "updates",
    "people/invite-links",
    "list/connection-line",
    "list/first-steps",
    "list/moved-line",
    "conversation/message-menu",
    "notifications/notifications",
    "recovery/backup-line",
    "prompts/prompt-owner",
    "ui/sheet",
    "list/storage-line",
    "stories/strip",
    "messages/talk-menu",
    "conversation/talk-view",
    "media/voice-recorder",
  ].map((name) => `chat/${name}.js`),
  // Without `media/send`, a tab would lose its recording after an upgrade of the nodes.
  ...["media/files", "media/open", "media/send", "seal"].map((name) => `client/${name}.js`),
];

/** Names of the generated modules that import a whole group. */
const FIRST_GROUP = "first-page";
const SESSION_GROUP = "session";

/** Returns some modules and all that they need at once. @param {string[]} entries @param {Metafile["inputs"]} inputs */
function withStaticImports(entries, inputs) {
  const found = new Set(entries);
  // The set grows while it is read.
  for (const module of found) {
    for (const { kind, path } of inputs[module]?.imports ?? []) if (kind === "import-statement") found.add(path);
  }
  return found;
}

/** Groups of the app's modules. Paths are relative to `web/`. */
export class Groups {
  #inputs;
  #first;
  #session;

  /** @param {Metafile["inputs"]} inputs All modules with their imports. */
  constructor(inputs) {
    this.#inputs = inputs;
    this.#first = withStaticImports([APP], inputs);
    this.#first.delete(APP);
    this.#session = withStaticImports(SESSION, inputs);
  }

  /** Rejects if an imported module has a top-level `await`. @param {BuildOptions} options */
  static async find(options) {
    const { metafile } = await build({
      ...options,
      entryPoints: [APP],
      minify: false,
      sourcemap: false,
      metafile: true,
      write: false,
      splitting: true,
    });
    await refuseImportedAwait(metafile.inputs, options.absWorkingDir ?? "");
    return new Groups(metafile.inputs);
  }

  /** Returns the texts of the generated modules by their names. */
  modules() {
    const exports = SESSION.map((path, index) => `export * as m${index} from "./${path}";`);
    return new Map([
      [FIRST_GROUP, [...this.#first].map((path) => `import "./${path}";`).join("\n")],
      [SESSION_GROUP, [`import "${FIRST_GROUP}";`, ...exports].join("\n")],
    ]);
  }

  /** Returns the statement to append to a module. @param {string} path */
  importFor(path) {
    if (this.#first.has(path) || this.#inputs[path]?.format === "cjs") return "";
    const isEarly = path === APP || this.#session.has(path);
    return `\nimport "${isEarly ? FIRST_GROUP : SESSION_GROUP}";\n`;
  }

  /** Returns the expression in the place of `import()` of a module, if that loads with a group. @param {string} path */
  loaderOf(path) {
    const index = SESSION.indexOf(path);
    return index < 0 ? undefined : `import("${SESSION_GROUP}").then((group) => group.m${index})`;
  }
}
