// Module links: each module that an open page of a release imports late links with those that the page already has.

import assert from "node:assert/strict";
import { posix } from "node:path";
import { test } from "node:test";
import ts from "typescript";
import { RELEASES } from "./recordings.js";
import { lacks, modulesIn, modulesOf } from "./released-sources.js";

/** Addresses that releases have documented. */
const DOCUMENTED = [
  ...[
    "rookery.js",
    "actions.js",
    "addressed-messages.js",
    "file-keeper.js",
    "memory-store.js",
    "seal.js",
    "sign-in.js",
  ],
  ...["files", "open", "player", "prepare", "send"].map((name) => `media/${name}.js`),
];

/** Exports that only a page of 0.2.0 calls. The first would delete all its messages. Without the second, it reads the log. */
const WITHDRAWN = ["actions.js has lost forget", "sign-in.js has lost loadConversations"];

/** Returns the `exports` of a module, its static `imports` with their names, and the paths that it imports `late`. */
function linksOf(path, text) {
  const links = { exports: [], imports: [], late: [] };
  const resolve = (specifier) => posix.join(posix.dirname(path), specifier.text);
  const visit = (node) => {
    const list = (node.importClause?.namedBindings ?? node.exportClause)?.elements ?? [];
    const names = list.map(({ name, propertyName = name }) => propertyName.text);
    if (node.moduleSpecifier) links.imports.push({ from: resolve(node.moduleSpecifier), names });
    if (node.exportClause) links.exports.push(...list.map(({ name }) => name.text));
    if (node.modifiers?.[0].kind === ts.SyntaxKind.ExportKeyword)
      links.exports.push(...(node.declarationList?.declarations ?? [node]).map(({ name }) => name.text));
    if (node.expression?.kind === ts.SyntaxKind.ImportKeyword) links.late.push(resolve(node.arguments[0]));
    ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile(path, text, ts.ScriptTarget.Latest));
  return links;
}

const graphOf = (modules) => new Map([...modules].map(([path, text]) => [path, linksOf(path, text)]));
const today = graphOf(await modulesIn());

/** Returns the faults of a page that has imported `entries` of a release, and imports `late` from an upgraded node. */
function* faultsOf(release, entries, late) {
  const loaded = new Set(entries);
  for (const path of loaded) for (const { from } of release.get(path).imports) loaded.add(from);
  const wanted = new Set(late);
  for (const path of wanted) {
    if (loaded.has(path) || !today.has(path)) continue;
    for (const other of today.get(path).late) wanted.add(other);
    for (const { from, names } of today.get(path).imports) {
      wanted.add(from);
      const { exports } = (loaded.has(from) ? release : today).get(from);
      yield* names.filter((name) => !exports.includes(name)).map((name) => `${path} needs ${name} of ${from}`);
    }
  }
}

for (const { version, commit } of RELEASES) {
  test(`the late modules link with an open page of ${version}`, { skip: lacks(commit) }, async () => {
    const release = graphOf(await modulesOf(commit));
    const late = [...release.values()].flatMap((links) => links.late);
    assert.ok(late.includes("media/send.js"), "the imports were read");
    const faults = new Set();
    for (const path of [...late, ...DOCUMENTED]) {
      for (const name of release.get(path)?.exports ?? [])
        if (!today.get(path)?.exports.includes(name)) faults.add(`${path} has lost ${name}`);
    }
    for (const used of ["rookery.js", ...late])
      for (const fault of faultsOf(release, ["rookery.js", used], late)) faults.add(fault);
    for (const fault of WITHDRAWN) faults.delete(fault);
    assert.deepEqual([...faults], []);
  });
}
