// Bundler: builds the files that a node serves, from the sources in `web/`.
//
// `chat/index.html` names the scripts and styles. Their bundles are in `chat/assets`, with a hash in their names. The
// target of an `import()` loads with its first use. That of `new URL("./path", import.meta.url)` is bundled alone.

import { mkdir, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { dirname, extname, join, posix, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { FOR_OLDEST, refuseNewerSyntax } from "./browser-versions.js";
import { catalogueFiles, readCatalogues } from "./catalogues.js";
import { APP, Groups } from "./chunk-groups.js";
import { EMOJI_SOURCES, emojiFiles } from "./emoji-lists.js";
import { directImports } from "./internal-imports.js";
import { licencesOf } from "./licences.js";
import { UNUSED_PACKAGES } from "./unused-packages.js";

/** @import { BuildOptions, Plugin } from "esbuild" */
/** @import { Catalogues } from "./catalogues.js" */

/** Folder of the sources. */
export const WEB = fileURLToPath(new URL("../", import.meta.url));

/** Folders with sources of the pages. */
export const SOURCES = ["chat", "client", "e2ee", "operator"];

const ASSETS = "chat/assets";
const SEAL = "e2ee/seal.js";
const LIBRARY = "client/rookery.js";

/** Files of `chat/` that keep their names. */
const PICTURES = /\.(png|svg|webmanifest)$/;

/** Files of the operator's page that nodes serve. */
const SERVED = /(?<!\.md|\.ts)$/;

/** Address of a file, relative to the module that names it. */
const REFERENCE = /new URL\("([^"]+)", import\.meta\.url\)/g;

/** Import of an own module with its first use, but not the name of a type in a comment. */
const LAZY_IMPORT = /\bimport\("(\.[^"]+)"\)(?!\.[A-Z])/g;

/** First line of the service worker. The node replaces the comment with the list of files. */
const FILE_LIST = "self.FILES = Object.assign({}, /* FILES */);";

/** @type {BuildOptions} */
const OPTIONS = {
  absWorkingDir: WEB,
  outdir: ASSETS,
  entryNames: "[name]-[hash]",
  chunkNames: "[name]-[hash]",
  assetNames: "[name]-[hash]",
  bundle: true,
  minify: true,
  format: "esm",
  ...FOR_OLDEST,
  charset: "utf8",
  sourcemap: true,
  logLevel: "silent",
  loader: { ".svg": "dataurl", ".wasm": "file" },
  tsconfigRaw: {},
  preserveSymlinks: true,
  // `licences.txt` has the notices of all libraries.
  legalComments: "none",
  external: UNUSED_PACKAGES,
};

/** Classic scripts of the page run in browsers that cannot parse the modules. @type {BuildOptions} */
const CLASSIC = { format: "iife", target: "es5" };

/** Returns the path of a file in `web/`, as esbuild writes it. @param {string} file */
const pathOf = (file) => relative(WEB, file).replaceAll("\\", "/");

/** Built files. */
class Bundle {
  /** Contents by path, such as `chat/index.html`. @type {Map<string, Uint8Array | string>} */
  files = new Map();
  /** Paths of all bundled sources. @type {Set<string>} */
  inputs = new Set();
  /** Built paths of the sources that are bundled alone. @type {Map<string, Promise<string>>} */
  #alone = new Map();
  /** Constants that are replaced in all sources. @type {Record<string, string>} */
  #constants;

  /** @param {Catalogues} [catalogues] Translations. The sources get their addresses as `globalThis.CATALOGUES`. */
  constructor(catalogues = {}) {
    /** @type {Record<string, string>} */
    const addresses = {};
    for (const { language, name, text } of catalogueFiles(catalogues)) {
      this.files.set(`${ASSETS}/${name}`, text);
      addresses[language] = `/${ASSETS}/${name}`;
    }
    this.#constants = { "globalThis.CATALOGUES": JSON.stringify(addresses) };
  }

  /**
   * Bundles a source. Returns its built path, followed by those of its static imports.
   *
   * @param {string} source @param {BuildOptions} [options]
   */
  async add(source, options) {
    const { metafile, outputFiles, warnings } = await build({
      ...OPTIONS,
      ...options,
      define: { ...this.#constants, ...options?.define },
      entryPoints: [source],
      metafile: true,
      write: false,
    });
    const [warning] = warnings;
    if (warning) throw new Error(`${warning.location?.file ?? source}:${warning.location?.line ?? 0}: ${warning.text}`);
    for (const { path, contents } of outputFiles) this.files.set(pathOf(path), contents);
    for (const input of Object.keys(metafile.inputs)) this.inputs.add(input);
    const [path, output] = Object.entries(metafile.outputs).find(([, { entryPoint }]) => entryPoint === source) ?? [];
    if (!path || !output) throw new Error(`esbuild has written no file for ${source}`);
    return [path, ...output.imports.filter(({ kind }) => kind === "import-statement").map((each) => each.path)];
  }

  /** Bundles a source into one file, and returns its path. @param {string} source */
  addAlone(source) {
    const path = this.#alone.get(source) ?? this.add(source).then(([built = ""]) => built);
    this.#alone.set(source, path);
    return path;
  }
}

/** Adds the lists of emoji, and returns the hash in their names. @param {Bundle} bundle */
function addEmojiLists(bundle) {
  const { hash, files } = emojiFiles();
  for (const { name, text } of files) bundle.files.set(`${ASSETS}/${name}`, text);
  for (const source of EMOJI_SOURCES) bundle.inputs.add(source);
  return hash;
}

/** Bundles the modules of the app. @param {Bundle} bundle */
async function addApp(bundle) {
  const direct = directImports();
  /** @type {Plugin} */
  const onlyDirect = {
    name: "direct",
    setup: ({ onLoad }) =>
      onLoad({ filter: /chat[\\/].*\.js$/ }, async ({ path }) => ({ contents: direct(await readFile(path, "utf8")) })),
  };
  const groups = await Groups.find({ ...OPTIONS, plugins: [onlyDirect] });
  const generated = groups.modules();
  /** @type {Plugin} */
  const plugin = {
    name: "app",
    setup({ onLoad, onResolve }) {
      onResolve({ filter: /^[^.]/ }, ({ path }) => (generated.has(path) ? { path, namespace: "group" } : undefined));
      onLoad({ filter: /^/, namespace: "group" }, ({ path }) => ({ contents: generated.get(path), resolveDir: WEB }));
      onLoad({ filter: /\.m?js$/, namespace: "file" }, async ({ path }) => {
        const added = groups.importFor(pathOf(path));
        if (pathOf(path).includes("node_modules/")) return { contents: (await readFile(path, "utf8")) + added };
        const text = direct(await withReferences(bundle, path)).replace(
          LAZY_IMPORT,
          (written, name) => groups.loaderOf(pathOf(resolve(dirname(path), name))) ?? written,
        );
        return { contents: text + added };
      });
    },
  };
  const define = { "globalThis.EMOJI_HASH": JSON.stringify(addEmojiLists(bundle)) };
  // The client library declares that it has no side effects, so esbuild would report the imports of the groups.
  return bundle.add(APP, {
    define,
    splitting: true,
    plugins: [plugin],
    logOverride: { ...OPTIONS.logOverride, "ignored-bare-import": "silent" },
  });
}

/**
 * Returns the text of a module, with the built names of the files that it refers to.
 *
 * @param {Bundle} bundle @param {string} file @param {string} [folder] Folder of the built module.
 */
async function withReferences(bundle, file, folder = ASSETS) {
  let text = await readFile(file, "utf8");
  for (const [reference, path = ""] of text.matchAll(REFERENCE)) {
    const built = await bundle.addAlone(pathOf(resolve(dirname(file), path)));
    text = text.replace(reference, `new URL("${posix.relative(folder, built)}", import.meta.url)`);
  }
  return text;
}

/** Bundles the scripts and styles of the page, and writes their names into it. @param {Bundle} bundle */
async function addPage(bundle) {
  let page = await readFile(join(WEB, "chat/index.html"), "utf8");
  const addressOf = (/** @type {string} */ path) => path.slice("chat/".length);
  const preloadOf = (/** @type {string} */ address) => `<link rel="modulepreload" href="${address}" data-delayed>`;
  for (const [tag, name = ""] of page.matchAll(
    /<(?:script [^>]*src|link rel="stylesheet" href)="([^"]+)"[^>]*>(?:<\/script>)?/g,
  )) {
    const source = `chat/${name}`;
    const isClassic = extname(name) === ".js" && !tag.includes('type="module"');
    const [built = "", ...imports] = await (source === APP
      ? addApp(bundle)
      : bundle.add(source, isClassic ? CLASSIC : {}));
    page = page
      .replace(tag, tag.replace(`"${name}"`, `"${addressOf(built)}"`))
      .replace(preloadOf(name), [built, ...imports].map(addressOf).map(preloadOf).join("\n  "));
  }
  // The icon is smaller than the headers of its request.
  const icon = await readFile(join(WEB, "chat/icon.svg"), "base64");
  bundle.files.set("chat/index.html", page.replace('"icon.svg"', `"data:image/svg+xml;base64,${icon}"`));
}

/** Adds the service worker: a classic script at a fixed address, as browsers have registered it. @param {Bundle} bundle */
const addServiceWorker = (bundle) =>
  bundle.add("chat/sw.js", {
    outdir: "chat",
    entryNames: "[name]",
    format: "iife",
    banner: { js: FILE_LIST },
    define: { "import.meta.url": "location.href" },
  });

/** Replaces the modules that ts-mls loads only for other ciphersuites. The bundlers of applications would look for them. @type {Plugin} */
const UNUSED_CIPHERS = {
  name: "unused",
  setup({ onLoad, onResolve }) {
    onResolve({ filter: /^@(noble|hpke)\// }, ({ kind }) =>
      kind === "dynamic-import" ? { path: "cipher", namespace: "unused" } : undefined,
    );
    onLoad({ filter: /^/, namespace: "unused" }, () => ({ contents: 'throw new Error("unsupported ciphersuite");' }));
  },
};

/** Returns the encryption as one module without imports, with the licences of its libraries. */
export async function buildSeal() {
  const alone = new Bundle();
  const [path = ""] = await alone.add(SEAL, { sourcemap: false, plugins: [UNUSED_CIPHERS] });
  const code = Buffer.from(alone.files.get(path) ?? "").toString();
  return `${code}/*!\n${(await licencesOf(WEB, alone.inputs)).replaceAll("*/", "* /")}*/\n`;
}

/** Adds files of a folder without a change. @param {Bundle} bundle @param {string} folder @param {RegExp} wanted */
async function addCopies(bundle, folder, wanted) {
  for (const entry of await readdir(join(WEB, folder), { withFileTypes: true })) {
    const path = `${folder}/${entry.name}`;
    if (entry.name.startsWith(".") || entry.name === "tests") continue;
    if (entry.isDirectory()) await addCopies(bundle, path, wanted);
    else if (wanted.test(path)) {
      const content = await readFile(join(WEB, path));
      if (path.endsWith(".js")) await refuseNewerSyntax(path, content);
      bundle.files.set(path, content);
    }
  }
}

/** Adds the library as one module that imports nothing late, so that no upgrade can mix two versions in a page. @param {Bundle} bundle */
async function addLibrary(bundle) {
  /** @type {Plugin} */
  const references = {
    name: "references",
    setup: ({ onLoad }) =>
      onLoad({ filter: /\.js$/ }, async ({ path }) => {
        // A build without Node.js serves these sources as they are written.
        await refuseNewerSyntax(pathOf(path), await readFile(path));
        return { contents: await withReferences(bundle, path, "client") };
      }),
  };
  await bundle.add(LIBRARY, {
    outdir: "client",
    entryNames: "[name]",
    allowOverwrite: true,
    keepNames: true,
    plugins: [references],
  });
}

/** Returns the text of the service worker. @param {Catalogues} [catalogues] */
export async function buildServiceWorker(catalogues) {
  const bundle = new Bundle(catalogues);
  await addServiceWorker(bundle);
  return Buffer.from(bundle.files.get("chat/sw.js") ?? "").toString();
}

/** Returns the contents of all served files by their paths. @param {Catalogues} [further] Catalogues beside those of the source. */
export async function buildPages(further) {
  const bundle = new Bundle({ ...(await readCatalogues()), ...further });
  await Promise.all([
    addPage(bundle),
    addServiceWorker(bundle),
    buildSeal().then((text) => bundle.files.set("chat/parts/seal.js", text)),
    addCopies(bundle, "chat", PICTURES),
    addLibrary(bundle),
    addCopies(bundle, "operator", SERVED),
  ]);
  return bundle.files.set("chat/licences.txt", await licencesOf(WEB, bundle.inputs));
}

/**
 * Writes the pages into a directory, and removes the assets of earlier builds. A node may serve it meanwhile.
 *
 * @param {string} directory @param {Catalogues} [further] Catalogues beside those of the source.
 */
export async function writePages(directory, further) {
  const files = await buildPages(further);
  const isLast = (/** @type {string} */ path) => Number(path === "chat/index.html" || path === "chat/sw.js");
  for (const [path, content] of [...files].sort(([one], [other]) => isLast(one) - isLast(other))) {
    const file = join(directory, path);
    const partial = join(dirname(file), ".partial");
    await mkdir(dirname(file), { recursive: true });
    await writeFile(partial, content);
    await rename(partial, file);
  }
  for (const name of await readdir(join(directory, ASSETS))) {
    if (!files.has(`${ASSETS}/${name}`)) await rm(join(directory, ASSETS, name));
  }
}
