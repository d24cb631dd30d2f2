// Licences: the notices of the libraries in a bundle. Each copy of a library must come with its notice.

import { readdir, readFile } from "node:fs/promises";
import { basename, join } from "node:path";

/** A package can keep the notices of the libraries inside it in a subfolder. @param {string} path */
export const isNotice = (path) =>
  /^(licen[cs]e|copying|notice)($|[._-])/i.test(basename(path)) && !path.includes("node_modules");

/** Returns the address of a package's source code. @param {string} name @param {string | { url: string }} [repository] */
function addressOf(name, repository) {
  const url = typeof repository === "object" ? repository.url : repository;
  return /https:\/\/.*/.exec(url ?? "")?.[0] ?? `https://www.npmjs.com/package/${name}`;
}

/**
 * Returns name, version, licence text and address of each package that has one of these files. Fails if a package has no such text.
 *
 * @param {string} web Folder with `node_modules`.
 * @param {Iterable<string>} inputs Paths in that folder.
 */
export async function licencesOf(web, inputs) {
  // esbuild also lists the modules that a package turns off for browsers.
  const packages = [...inputs]
    .filter((path) => !path.startsWith("(disabled):"))
    .flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []);
  const notices = await Promise.all(
    [...new Set(packages)].sort().map(async (path) => {
      const folder = join(web, path);
      const { name, version, repository } = JSON.parse(await readFile(join(folder, "package.json"), "utf8"));
      const files = (await readdir(folder, { recursive: true })).filter(isNotice).sort();
      if (!files.length) throw new Error(`the package ${name} has no licence file`);
      const texts = await Promise.all(files.map(async (file) => (await readFile(join(folder, file), "utf8")).trim()));
      return `${name} ${version}\n\n${texts.join("\n\n")}\n\nSource code: ${addressOf(name, repository)}\n`;
    }),
  );
  return notices.join("\n\n");
}
