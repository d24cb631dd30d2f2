// Notices: prints the licence notices of all libraries in the programs, with the addresses of their source code.
//
//   node tools/notices.js BUNDLE    BUNDLE is a folder that `bundler/main.js` has written
//   node tools/notices.js --swagger-ui CRATE    writes `packaging/swagger-ui-notices.txt` again, for the folder of a new
//                                               version of the crate `utoipa-swagger-ui-vendored`

import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { isNotice } from "../bundler/licences.js";

/** @typedef {{ title: string, licence: string, address: string, holders?: string, texts: string[] }} Library */
/** Package of `cargo metadata`. @typedef {{ name: string, version: string, source: string | null, license: string | null, repository: string | null, authors: string[], manifest_path: string }} Crate */

/** Folders of a crate whose code is not in the program. */
const UNUSED = /(^|\/)(contrib|examples|programs|tests)\//;
/** Folder with the texts of licences on Debian and Ubuntu. */
const SYSTEM_LICENCES = "/usr/share/common-licenses";
/** Notices of the libraries in Swagger UI. Its crate has their code, but not their licence files. */
const SWAGGER_NOTICES = new URL("../../packaging/swagger-ui-notices.txt", import.meta.url);
/** Packages that the build of Swagger UI adds to its dependencies. */
const SWAGGER_ADDITIONS = ["events", "process", "stream-browserify", "tachyons-sass"];

/** @param {string} program @param {string} options */
const run = (program, options) =>
  execFileSync(program, options.split(" "), { cwd: new URL("../../", import.meta.url), maxBuffer: 2 ** 28 })
    .toString()
    .trim();

/** Returns the standard text of a licence, from the documents of Rust. @param {string} id */
const standardText = (id) =>
  readFileSync(join(run("rustc", "--print sysroot"), "share/doc/rust/licenses", `${id}.txt`), "utf8");

/** Returns the system's text of a licence, or else its address. @param {string} name @param {string} address */
const systemText = (name, address) =>
  existsSync(join(SYSTEM_LICENCES, name)) ? readFileSync(join(SYSTEM_LICENCES, name), "utf8") : address;

/** Returns the crates of other authors that the programs contain on this machine. */
function linkedCrates() {
  const packages = "--package rookery --package rookery-bot";
  const tree = run("cargo", `tree --locked ${packages} --edges normal,no-proc-macro --prefix none`);
  const linked = new Set(tree.split("\n").map((line) => line.split(" ", 2).join(" ")));
  /** @type {Crate[]} */
  const all = JSON.parse(run("cargo", "metadata --locked --format-version 1 --filter-platform host-tuple")).packages;
  return all.filter(({ name, version, source }) => source && linked.has(`${name} v${version}`));
}

/** Returns the texts of the licence files in a folder. @param {string} folder */
const textsIn = (folder) =>
  /** @type {string[]} */ (readdirSync(folder, { recursive: true }))
    .filter((path) => (isNotice(path) || path.startsWith("LICENSES/")) && !UNUSED.test(path))
    .sort()
    .map((path) => join(folder, path))
    .filter((path) => statSync(path).isFile())
    .map((path) => readFileSync(path, "utf8"));

/** @param {string} path */
const jsonIn = (path) => JSON.parse(readFileSync(path, "utf8"));

/** Fails if the crate names no licence, or has no text for it. @param {Crate} crate @returns {Library} */
function libraryOf({ name, version, license, repository, authors, manifest_path }) {
  const texts = textsIn(dirname(manifest_path));
  if (!license) throw new Error(`the crate ${name} names no licence`);
  const address = repository ?? `https://crates.io/crates/${name}`;
  const library = { title: `${name} ${version}`, licence: license, address, texts };
  if (texts.length) return library;
  const id = ["Apache-2.0", "MIT"].find((id) => license.split(/ OR |\//).includes(id));
  if (!id && license !== "MPL-2.0") throw new Error(`the crate ${name} has no licence file`);
  const text = id ? standardText(id) : systemText(license, "https://www.mozilla.org/MPL/2.0/");
  return { ...library, holders: authors.join(", "), texts: [text] };
}

/** Returns the libraries that are no crates of their own. @returns {Library[]} */
const otherLibraries = () => [
  {
    title: `Standard library of ${run("rustc", "--version")}`,
    licence: "MIT OR Apache-2.0",
    address: "https://github.com/rust-lang/rust",
    holders: "The Rust Project Contributors",
    texts: [standardText("Apache-2.0")],
  },
  {
    title: "Swagger UI, inside utoipa-swagger-ui-vendored",
    licence: "Apache-2.0",
    address: "https://github.com/swagger-api/swagger-ui",
    holders: "2020-2021 SmartBear Software Inc.",
    texts: [standardText("Apache-2.0")],
  },
  {
    title: "GNU C Library, only in the static program of the archive and the image",
    licence: "LGPL-2.1-or-later",
    address: "https://sourceware.org/glibc/",
    holders: "Free Software Foundation, Inc.",
    texts: [systemText("LGPL-2.1", "https://www.gnu.org/licenses/old-licenses/lgpl-2.1.txt")],
  },
];

/** Returns a list of the libraries, followed by each different text once. @param {Library[]} libraries */
function format(libraries) {
  const texts = [...new Set(libraries.flatMap((library) => library.texts.map((text) => text.trim())))];
  const entries = libraries.map(({ title, licence, address, holders, texts: own }) =>
    [
      title,
      `Licence: ${licence}`,
      ...(holders ? [`Copyright: ${holders}`] : []),
      `Source code: ${address}`,
      `Texts: ${[...new Set(own.map((text) => texts.indexOf(text.trim()) + 1))].join(", ")}`,
    ].join("\n  "),
  );
  return [...entries, ...texts.map((text, index) => `--- Text ${index + 1} ---\n\n${text}`)].join("\n\n");
}

/** @param {string} folder Folder of an npm package. @returns {Library} */
function packageIn(folder) {
  const { name, version, license, licenses, author } = jsonIn(join(folder, "package.json"));
  const [licence, texts] = [license ?? licenses[0].type, textsIn(folder)];
  const library = { title: `${name} ${version}`, licence, address: `https://www.npmjs.com/package/${name}`, texts };
  if (texts.length) return library;
  const text = licence === "MIT" ? standardText(licence) : systemText(licence, `https://spdx.org/licenses/${licence}`);
  return { ...library, holders: author?.name ?? author, texts: [text] };
}

/** Installs the dependencies of Swagger UI in their locked versions, and stores their notices. @param {string} crate */
function writeSwaggerNotices(crate) {
  const cwd = mkdtempSync(join(tmpdir(), "swagger-ui-"));
  const archive = join(crate, "res", readdirSync(join(crate, "res"))[0]);
  execFileSync("unzip", ["-j", "-W", archive, "*/package.json", "*/package-lock.json", "-d", cwd]);
  const { packages } = jsonIn(join(cwd, "package-lock.json"));
  const { dependencies, overrides } = jsonIn(join(cwd, "package.json"));
  for (const name of SWAGGER_ADDITIONS) dependencies[name] = packages[`node_modules/${name}`].version;
  writeFileSync(join(cwd, "package.json"), JSON.stringify({ dependencies, overrides }));
  execFileSync("npm", ["install", "--omit=optional", "--ignore-scripts", "--no-audit"], { cwd });
  const installed = Object.keys(jsonIn(join(cwd, "node_modules/.package-lock.json")).packages);
  const libraries = format(installed.map((path) => packageIn(join(cwd, path)))).replace(/[ \t\r]+$/gm, "");
  writeFileSync(SWAGGER_NOTICES, `Swagger UI in ${basename(crate)} is built from these packages.\n\n${libraries}\n`);
  rmSync(cwd, { recursive: true });
}

/** Returns the stored notices. Fails if they are those of another version. */
function swaggerNotices() {
  const lock = readFileSync(new URL("../../Cargo.lock", import.meta.url), "utf8");
  const crate = /name = "(utoipa-swagger-ui-vendored)"\nversion = "(.*)"/.exec(lock)?.slice(1).join("-");
  const notices = readFileSync(SWAGGER_NOTICES, "utf8");
  if (notices.startsWith(`Swagger UI in ${crate} `)) return notices;
  throw new Error(`the notices of Swagger UI are not those of ${crate}: run node tools/notices.js --swagger-ui CRATE`);
}

/** @param {string} bundle */
const allNotices = (
  bundle,
) => `The programs rookery and rookery-bot contain these libraries. Their own licence is Apache-2.0.

=== Libraries of the node and the bot ===

${format([...linkedCrates().map(libraryOf), ...otherLibraries()])}

=== Libraries of Swagger UI ===

${swaggerNotices()}
=== Libraries of the web chat ===

${readFileSync(join(bundle, "chat/licences.txt"), "utf8")}`;

const [first, crate] = process.argv.slice(2);
if (!first) throw new Error("name the folder of a bundle: node tools/notices.js BUNDLE");
if (first === "--swagger-ui") writeSwaggerNotices(crate);
else console.log(allNotices(first));
