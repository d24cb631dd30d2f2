// Measures the gzipped library: as a bundler builds it for a browser, and as a node serves it.
//
// The test "the library has not grown by accident" raises an alarm if a size exceeds its limit.

import { fileURLToPath, pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { buildPages } from "../bundler/bundle.js";

const folder = fileURLToPath(new URL("../client/", import.meta.url));

/** Returns the size of a module and its imports in bytes, without what `import()` loads. @param {string} name */
export async function sizeOf(name) {
  const { outputFiles, metafile } = await build({
    entryPoints: [name],
    absWorkingDir: folder,
    outbase: ".",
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

if (import.meta.url === pathToFileURL(process.argv[1] ?? "").href) {
  console.log("openChat", await sizeOf("chat.js"), "bytes");
  console.log("openConnection", await sizeOf("network/connection.js"), "bytes");
  const served = (await buildPages()).get("client/rookery.js") ?? "";
  console.log("rookery.js from a node", gzipSync(served, { level: 9 }).length, "bytes");
}
