// Notices: prints the licence notices of all libraries in the programs, with the addresses of their source code.
//
//   node tools/notices.js BUNDLE    BUNDLE is a folder that `bundler/main.js` has written

import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { isNotice } from "../bundler/licences.js";

/** @typedef {{ title: string, licence: string, address: string, holders?: string, texts: string[] }} Library */
/** Package of `cargo metadata`. @typedef {{ name: string, version: string, source: string | null, license: string | null, repository: string | null, authors: string[], manifest_path: string }} Crate */

/** Folders of a crate whose code is not in the program. */
const UNUSED = /(^|\/)(contrib|examples|programs|tests)\//;
/** Folder with the texts of licences on Debian and Ubuntu. */
const SYSTEM_LICENCES = "/usr/share/common-licenses";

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

/** Fails if the crate names no licence, or has no text for it. @param {Crate} crate @returns {Library} */
function libraryOf({ name, version, license, repository, authors, manifest_path }) {
  const folder = dirname(manifest_path);
  const texts = /** @type {string[]} */ (readdirSync(folder, { recursive: true }))
    .filter((path) => (isNotice(path) || path.startsWith("LICENSES/")) && !UNUSED.test(path))
    .sort()
    .map((path) => join(folder, path))
    .filter((path) => statSync(path).isFile())
    .map((path) => readFileSync(path, "utf8"));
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

const [bundle] = process.argv.slice(2);
if (!bundle) throw new Error("name the folder of a bundle: node tools/notices.js BUNDLE");
console.log(`The programs rookery and rookery-bot contain these libraries. Their own licence is Apache-2.0.

=== Libraries of the node and the bot ===

${format([...linkedCrates().map(libraryOf), ...otherLibraries()])}

=== Libraries of the web chat ===

${readFileSync(join(bundle, "chat/licences.txt"), "utf8")}`);
