// Command of the bundler: `node bundler/main.js [--watch] [DIRECTORY]`. The default directory is `web/dist`.

import { watch } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { SOURCES, WEB, writePages } from "./bundle.js";

/** Time in which several changes lead to one build, in milliseconds. */
const SETTLE_MS = 100;

const {
  values,
  positionals: [given],
} = parseArgs({ options: { watch: { type: "boolean" } }, allowPositionals: true });
const directory = given ? resolve(given) : join(WEB, "dist");
if (directory === resolve(WEB)) throw new Error("the bundle would replace its sources: name another directory");

async function buildOnce() {
  try {
    await writePages(directory);
    console.log(`pages written to ${directory}`);
  } catch (error) {
    console.error(error instanceof Error ? error.message : error);
    process.exitCode = 1;
  }
}

let building = buildOnce();
if (values.watch) {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  const changed = () => {
    clearTimeout(timer);
    timer = setTimeout(() => {
      building = building.then(buildOnce);
    }, SETTLE_MS);
  };
  for (const folder of SOURCES) watch(join(WEB, folder), { recursive: true }, changed);
}
