// Tests of the bundle: fixed addresses, source maps, licences, and the files that load late.

import assert from "node:assert/strict";
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { WEB } from "../bundler/bundle.js";
import { Groups } from "../bundler/chunk-groups.js";
import { builtPages } from "./support/built-bundle.js";

const pages = await builtPages();
const assets = await readdir(join(pages, "chat/assets"));
const read = (/** @type {string} */ path) => readFile(join(pages, path), "utf8");

/** Returns the exported names of a module. Its kind of address allows no relative import. */
const exportsOf = async (code) =>
  Object.keys(await import(`data:text/javascript;base64,${Buffer.from(code).toString("base64")}`));

/** Paths of the library for translations and of its dependencies. The first page needs no other library. */
const ICU_LIBRARY = /node_modules\/(intl-messageformat|@formatjs\/[\w-]+|tslib)\//;

/** Returns the sources of some assets and of their static imports, without the ICU library. @param {string[]} names */
async function sourcesOf(names) {
  const loaded = new Set(names);
  const sources = [];
  for (const name of loaded) {
    for (const [, other = ""] of (await read(`chat/assets/${name}`)).matchAll(/(?:from|import)"\.\/([^"]+)"/g))
      loaded.add(other);
    sources.push(...JSON.parse(await read(`chat/assets/${name}.map`)).sources);
  }
  return sources.filter((path) => !ICU_LIBRARY.test(path)).join(" ");
}

test("the library is one module", async () => {
  assert.deepEqual((await readdir(join(pages, "client"))).sort(), ["rookery.js", "rookery.js.map"]);
  const code = await read("client/rookery.js");
  assert.doesNotMatch(code, /\bimport\(/);
  const [, worker] = /new URL\("([^"]+)",import\.meta\.url\)/.exec(code);
  assert.ok(assets.includes(worker.replace("../chat/assets/", "")), "the worker has a name of this version");
  const exported = await exportsOf(code);
  const released = [
    "Refusal",
    "allMessages",
    "fileOf",
    "indexedDbStore",
    "keepFile",
    "memoryStore",
    "openChat",
    "openConnection",
    "prepareFile",
    "sendOnce",
    "storeFile",
  ];
  assert.deepEqual(
    released.filter((name) => !exported.includes(name)),
    [],
  );
  const manifest = JSON.parse(await readFile(join(WEB, "package.json"), "utf8"));
  assert.equal(manifest.dependencies, undefined, "libraries of the chat belong into chat/package.json");
});

test("the encryption is one file at its documented address, with its licences", async () => {
  const code = await read("chat/parts/seal.js");
  assert.deepEqual(await exportsOf(code), ["codeLogin", "createCode", "openSeal", "prfExtension", "prfOf"]);
  assert.match(code, /^ts-mls [\d.]+\n\nMIT License/m);
});

test("each asset has a hash in its name, and a source map", async () => {
  for (const name of assets.filter((each) => /\.(js|css)$/.test(each))) {
    assert.match(name, /-[A-Z0-9]{8}\.\w+$/);
    assert.ok((await read(`chat/assets/${name}`)).includes(`sourceMappingURL=${name}.map`), name);
    assert.equal(JSON.parse(await read(`chat/assets/${name}.map`)).version, 3);
  }
});

test("the styles have the prefixes that Safari needs", async () => {
  const styles = (
    await Promise.all(assets.filter((name) => name.endsWith(".css")).map((name) => read(`chat/assets/${name}`)))
  ).join();
  for (const property of ["backdrop-filter", "user-select"])
    assert.equal(
      styles.split(`${property}:`).length - 1,
      2 * (styles.split(`-webkit-${property}:`).length - 1),
      property,
    );
});

test("each library has its licence in the bundle", async () => {
  const { dependencies } = JSON.parse(await readFile(join(WEB, "chat/package.json"), "utf8"));
  const listed = [...(await read("chat/licences.txt")).matchAll(/^(\S+) \d+\.\d+\.\d+\n\n\S/gm)].map(
    ([, name]) => name,
  );
  assert.deepEqual(
    Object.keys(dependencies).filter((name) => !listed.includes(name)),
    ["esbuild"],
  );
  assert.match(await read("chat/licences.txt"), /Brotli Authors/, "a library inside unpdf");
  assert.match(await read("chat/licences.txt"), /^Source code: https:.*mediabunny/m, "its licence demands the address");
});

test("rare screens and their libraries load with their first use", async () => {
  const named = [...(await read("chat/index.html")).matchAll(/"assets\/([^"]+\.js)"/g)].map(([, name = ""]) => name);
  const first = await sourcesOf(named);
  assert.match(first, /talk-list\.js/);
  assert.doesNotMatch(first, /talk-view\.js|node_modules/);
  const session = await sourcesOf(assets.filter((name) => /^session-.*\.js$/.test(name)));
  assert.match(session, /talk-view\.js/);
  assert.doesNotMatch(
    session,
    /node_modules|-sheet\.js|payments\/sheet\.js|archive\/|calls\/view\.js|stories\/editor\.js/,
  );
});

test("the bundler refuses a top-level await in each module that another one imports", async (t) => {
  const folder = await mkdtemp(join(tmpdir(), "rookery-bundle-"));
  t.after(() => rm(folder, { recursive: true }));
  await mkdir(join(folder, "chat"));
  const bundle = async (/** @type {string} */ app, /** @type {string} */ part) => {
    await writeFile(join(folder, "chat/app.js"), app);
    await writeFile(join(folder, "chat/part.js"), part);
    return Groups.find({ absWorkingDir: folder, outdir: "built", bundle: true, format: "esm", logLevel: "silent" });
  };
  await bundle('await import("./part.js");', "export const wait = async () => await 0;");
  await assert.rejects(bundle('import "./part.js";', "export {};\nif (self.document) await 0;"), /chat\/part\.js:2/);
  await assert.rejects(bundle('import("./part.js");', "for await (const _ of []);"), /chat\/part\.js:1/);
  await assert.rejects(bundle('await import("./part.js");', 'import("./app.js");'), /chat\/app\.js:1/);
});
