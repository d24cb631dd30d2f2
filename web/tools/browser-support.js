// Browser support: refuses methods and properties that one of the oldest browsers lacks, by MDN's data.
//
// `eslint-plugin-compat` knows the globals, but not the type of a value. TypeScript's checker tells which names are the browser's.

import { createRequire } from "node:module";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import ts from "typescript";
import { OLDEST } from "../bundler/browser-versions.js";
import { SOURCES, WEB } from "../bundler/bundle.js";

/** @import { BrowserName, CompatData, Identifier } from "@mdn/browser-compat-data" */

/** Members that are used only after a test of the feature, or whose lack does no harm. A call with `?.` needs no entry. */
const OPTIONAL = [
  ...["contentHint", "createWritable", "getDisplayMedia", "imageSmoothingQuality", "share", "sinkId"],
  // Only an installed app on iOS has notifications.
  ...["icon", "silent", "tag"],
];

/** @type {CompatData} */
const { api, javascript } = createRequire(import.meta.url)("@mdn/browser-compat-data");

/** @param {string} one @param {string} other */
const isAtMost = (one, other) => one.replace("≤", "").localeCompare(other, "en", { numeric: true }) <= 0;

/** Whether all of the oldest browsers have a feature, without a prefix or a setting. @param {Identifier} feature */
const isEverywhere = ({ __compat: compat }) =>
  Object.entries(OLDEST).every(([name, version]) =>
    [compat?.support[/** @type {BrowserName} */ (name.replace("ios_saf", "safari_ios"))] ?? []]
      .flat()
      .some(
        ({ version_added: since, version_removed: until, flags, prefix, alternative_name: alias }) =>
          since && isAtMost(since, version) && !(until && isAtMost(until, version)) && !flags && !prefix && !alias,
      ),
  );

/** Returns the names that are missing on an object of all browsers, and that no such object has everywhere. */
function missingNames() {
  const members = [api, javascript.builtins, javascript.builtins.Intl]
    .flatMap((objects) => /** @type {Identifier[]} */ (Object.values(objects)))
    .filter(isEverywhere)
    .flatMap((object) => /** @type {[string, Identifier][]} */ (Object.entries(object)))
    .map(([key, member]) => ({ name: key.replace(/_static$/, ""), isPresent: isEverywhere(member) }));
  const present = new Set([...OPTIONAL, ...members.flatMap(({ name, isPresent }) => (isPresent ? name : []))]);
  return new Set(members.flatMap(({ name }) => (present.has(name) ? [] : name)));
}

/** Returns a line for each use of a missing member. @param {string[]} files */
export function findMissing(files) {
  const { config } = ts.readConfigFile(join(WEB, "tsconfig.json"), ts.sys.readFile);
  const program = ts.createProgram(files, ts.parseJsonConfigFileContent(config, ts.sys, WEB).options);
  const [checker, missing] = [program.getTypeChecker(), missingNames()];
  const isOfBrowser = (/** @type {ts.Node} */ name) =>
    checker
      .getSymbolAtLocation(name)
      ?.declarations?.some((each) => program.isSourceFileDefaultLibrary(each.getSourceFile()));
  /** @type {string[]} */
  const lines = [];
  /** @param {ts.Node} node */
  const visit = (node) => {
    if (
      ts.isPropertyAccessExpression(node) &&
      missing.has(node.name.text) &&
      !isGuarded(node) &&
      isOfBrowser(node.name)
    ) {
      const source = node.getSourceFile();
      const { line } = source.getLineAndCharacterOfPosition(node.name.getStart());
      lines.push(
        `${relative(WEB, source.fileName)}:${line + 1}: one of the oldest browsers lacks \`${node.name.text}\``,
      );
    }
    ts.forEachChild(node, visit);
  };
  for (const file of files) visit(/** @type {ts.SourceFile} */ (program.getSourceFile(file)));
  return lines;
}

/** Whether `?.` follows. @param {ts.Node} node */
const isGuarded = ({ parent }) => "questionDotToken" in parent && !!parent.questionDotToken;

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const lines = findMissing(ts.sys.readDirectory(WEB, [".js"], ["**/tests"], SOURCES));
  if (lines.length) {
    console.error(
      [...lines, "Use another way, or test for the feature and add it to OPTIONAL in this tool."].join("\n"),
    );
    process.exit(1);
  }
}
