// Pages for tests: the bundle of this working tree. All test files share it until a source changes.

import { createHash } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { mkdir, mkdtemp, readdir, rename, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { SOURCES, WEB, writePages } from "../../bundler/bundle.js";

const CACHE = join(WEB, "node_modules/.cache/pages");
/** Age from which the bundle of other sources is deleted, in milliseconds. Running tests may still use a newer one. */
const KEPT_MS = 3_600_000;

/** Returns a hash of the names, sizes and times of all sources. @param {unknown} further Other input of the build. */
async function fingerprint(further) {
  const paths = ["package.json", "package-lock.json"];
  for (const folder of [...SOURCES, "bundler"]) {
    paths.push(...(await readdir(join(WEB, folder), { recursive: true })).map((name) => join(folder, name)));
  }
  const hash = createHash("sha256").update(JSON.stringify(further));
  for (const path of paths.filter((each) => !/\btests\b/.test(each)).sort()) {
    const { size, mtimeMs } = await stat(join(WEB, path));
    hash.update(`${path} ${size} ${mtimeMs}\n`);
  }
  return hash.digest("hex").slice(0, 16);
}

/**
 * Returns a directory for the setting `chat_files`.
 *
 * @param {import("../../bundler/catalogues.js").Catalogues} [catalogues] Further languages of the chat.
 */
export async function builtPages(catalogues = {}) {
  const directory = join(CACHE, await fingerprint(catalogues));
  if (existsSync(directory)) return directory;
  await mkdir(CACHE, { recursive: true });
  for (const name of await readdir(CACHE)) {
    const known = statSync(join(CACHE, name), { throwIfNoEntry: false });
    if (known && known.mtimeMs < Date.now() - KEPT_MS) await rm(join(CACHE, name), { recursive: true, force: true });
  }
  const partial = await mkdtemp(join(CACHE, "partial-"));
  await writePages(partial, catalogues);
  await rename(partial, directory).catch(async (error) => {
    // Another test file has built the same sources meanwhile.
    if (!existsSync(directory)) throw error;
    await rm(partial, { recursive: true });
  });
  return directory;
}
