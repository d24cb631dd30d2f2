// Test files: finds the files of the web tests, and makes a job of each.

import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { SLOTS } from "./job-queue.js";

export const WEB = fileURLToPath(new URL("../", import.meta.url));

/** Folders with tests, also in their subfolders. Those with a browser come first, because they take longest. */
const FOLDERS = ["tests", "e2ee/tests", "client/tests", "chat/tests", "npm/tests", "operator/tests", "tools/tests"];
/** Files that run alone: calls encode video in real time, and uploads measure the memory of nodes. */
const ALONE = /(^|[/-])(calls?|uploads)[.-][^/]*$/;
/** Time after which the process of a file is stopped, in milliseconds. Longer than the timeout of any test. */
const FILE_TIMEOUT = 25 * 60_000;

const REPORTERS = ["spec", new URL("skip-reporter.js", import.meta.url).href].flatMap((reporter) => [
  `--test-reporter=${reporter}`,
  "--test-reporter-destination=stdout",
]);

/** Returns all test files, relative to `web`. In each folder the largest come first. */
export function findFiles() {
  const sizeOf = (/** @type {string} */ file) => statSync(join(WEB, file)).size;
  return FOLDERS.flatMap((folder) =>
    readdirSync(join(WEB, folder), { recursive: true })
      .map((name) => `${folder}/${name}`)
      .filter((file) => file.endsWith(".test.js"))
      .sort((a, b) => sizeOf(b) - sizeOf(a)),
  );
}

/**
 * Returns the job that runs a file in a process of its own.
 *
 * @param {string} file Path relative to `web`. @param {string[]} [options] Further options of Node.js.
 * @returns {import("./job-queue.js").Job}
 */
export const jobOf = (file, options = []) => ({
  name: file,
  command: [process.execPath, ...REPORTERS, ...options, file],
  folder: WEB,
  slots: ALONE.test(file) ? SLOTS : 1,
  timeoutMs: FILE_TIMEOUT,
});
