// Disk search: searches the files of a cluster.

import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";

/** Counts the files below a directory that contain a text. @param {string} directory @param {string} text */
export async function filesWith(directory, text) {
  let count = 0;
  for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
    const content =
      entry.isFile() &&
      (await readFile(join(entry.parentPath, entry.name)).catch((error) => {
        // Nodes replace files while they run.
        if (error.code !== "ENOENT") throw error;
      }));
    if (content && content.includes(text)) count++;
  }
  return count;
}
