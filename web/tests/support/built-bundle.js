// Pages for tests: the bundle of this working tree. All test files share it until a source changes.

import { createHash } from "node:crypto";
import { existsSync, lstatSync, readlinkSync } from "node:fs";
import { mkdir, mkdtemp, readdir, rename, rm, stat, symlink } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { SOURCES, WEB, writePages } from "../../bundler/bundle.js";

const CACHE = join(WEB, "node_modules/.cache/pages");
/** Age from which the bundle of other sources is deleted, in milliseconds. Running tests may still use a newer one. */
const KEPT_MS = 3_600_000;
/** Longest wait for the build of another process, in milliseconds. The id of a killed process can be in use again. */
const WAIT_MS = 180_000;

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
  const lock = `${directory}.lock`;
  await takeLock(lock);
  try {
    if (!existsSync(directory)) await build(directory, catalogues);
  } finally {
    await rm(lock, { force: true });
  }
  return directory;
}

/** Waits until no other process builds this bundle. The lock is a link to the id of its process. @param {string} lock */
async function takeLock(lock) {
  for (const end = Date.now() + WAIT_MS; Date.now() < end;) {
    try {
      return await symlink(`${process.pid}`, lock);
    } catch (error) {
      if (Object(error).code !== "EEXIST") throw error;
    }
    if (isAbandoned(lock)) await rm(lock, { force: true });
    else await pause(100);
  }
}

/** Whether the process of a lock has ended. @param {string} lock */
function isAbandoned(lock) {
  try {
    process.kill(Number(readlinkSync(lock)), 0);
    return false;
  } catch (error) {
    // With any other error, the lock was just released, or its process belongs to another user.
    return Object(error).code === "ESRCH";
  }
}

/** @param {string} directory @param {import("../../bundler/catalogues.js").Catalogues} catalogues */
async function build(directory, catalogues) {
  for (const name of await readdir(CACHE)) {
    const known = lstatSync(join(CACHE, name), { throwIfNoEntry: false });
    if (known && known.mtimeMs < Date.now() - KEPT_MS) await rm(join(CACHE, name), { recursive: true, force: true });
  }
  const partial = await mkdtemp(join(CACHE, "partial-"));
  await writePages(partial, catalogues);
  await rename(partial, directory).catch(async (error) => {
    // Two processes can take over an abandoned lock at the same moment.
    if (!existsSync(directory)) throw error;
    await rm(partial, { recursive: true });
  });
}
