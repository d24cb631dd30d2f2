// Released sources: files of `web/` from the history of the repository.

import { execFileSync, spawnSync } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { WEB } from "../../tools/test-files.js";

/** Returns the reason to skip a test that needs a commit, if any. */
export const lacks = (commit) =>
  spawnSync("git", ["cat-file", "-e", commit], { cwd: WEB }).status !== 0 && `the clone lacks the commit ${commit}`;

/** Unpacks some paths of a commit into a temporary folder, and returns the result of `use` for it. */
export async function withSources(commit, paths, use) {
  const folder = await mkdtemp(join(tmpdir(), "rookery-release-"));
  try {
    const input = execFileSync("git", ["archive", commit, ...paths], { cwd: WEB, maxBuffer: 2 ** 26 });
    execFileSync("tar", ["-x", "-C", folder], { input });
    return await use(folder);
  } finally {
    await rm(folder, { recursive: true });
  }
}
