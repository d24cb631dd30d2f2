// Measures the gzipped library: as a bundler builds it for a browser, and as a node serves it.
//
// The test "the library has not grown by accident" raises an alarm at 48 KiB.

import { readFileSync } from "node:fs";
import { fileURLToPath, pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { withStaticImports } from "../bundler/chunk-groups.js";

const folder = fileURLToPath(new URL("../client/", import.meta.url));

/** Returns the size of a module and its imports in bytes, without what `import()` loads. @param {string} name */
export async function sizeOf(name) {
  const { outputFiles, metafile } = await build({
    entryPoints: [name],
    absWorkingDir: folder,
    outdir: "built",
    splitting: true,
    metafile: true,
    bundle: true,
    minify: true,
    format: "esm",
    target: "es2022",
    write: false,
  });
  const loaded = new Set([`built/${name}`]);
  // The set grows while it is read.
  for (const file of loaded) {
    for (const { kind, path } of metafile.outputs[file].imports) if (kind === "import-statement") loaded.add(path);
  }
  const texts = outputFiles.filter(({ path }) => loaded.has(path.slice(folder.length))).map(({ text }) => text);
  return gzipSync(texts.join(""), { level: 9 }).length;
}

/** Returns the gzipped sizes of the unchanged files that a browser loads for a module. @param {string} name */
async function servedSizesOf(name) {
  const { metafile } = await build({
    entryPoints: [name],
    absWorkingDir: folder,
    metafile: true,
    bundle: true,
    format: "esm",
    write: false,
  });
  return [...withStaticImports([name], metafile.inputs)].map((file) => gzipSync(readFileSync(folder + file)).length);
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? "").href) {
  console.log("openChat", await sizeOf("chat.js"), "bytes");
  console.log("openConnection", await sizeOf("connection.js"), "bytes");
  const served = await servedSizesOf("rookery.js");
  const total = served.reduce((sum, size) => sum + size);
  console.log("rookery.js from a node", total, "bytes in", served.length, "files");
}
