// Released API: each export, member, parameter and type in the declarations of each release still exists.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import ts from "typescript";
import { RELEASES } from "../../tests/upgrades/recordings.js";
import { lacks, withSources } from "../../tests/upgrades/released-sources.js";
import * as library from "../rookery.js";

const WEB = fileURLToPath(new URL("../..", import.meta.url));
/** Types that applications build or implement, so that a further required member breaks them. */
const INPUTS = /Options$|^(Draft|Report|Store)$/;

/** Returns the API of the package in a folder: one line for each statement that a program can rely on. */
async function apiOf(folder) {
  const entries = Object.entries(JSON.parse(await readFile(join(folder, "package.json"), "utf8")).exports);
  const files = entries.map(([, { types }]) => join(folder, types));
  const options = { strict: true, module: ts.ModuleKind.NodeNext, target: ts.ScriptTarget.ES2022, types: [] };
  const program = ts.createProgram(files, options);
  const checker = program.getTypeChecker();
  const lines = new Set();
  entries.forEach(([entry], index) => {
    const module = checker.getSymbolAtLocation(program.getSourceFile(files[index]));
    for (const exported of checker.getExportsOfModule(module)) {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
      const path = `${entry} ${exported.name}`;
      const context = { checker, program, lines, parents: [] };
      if (symbol.flags & ts.SymbolFlags.Value) describe(context, `value ${path}`, checker.getTypeOfSymbol(symbol));
      if (symbol.flags & ts.SymbolFlags.Type)
        describe(context, `type ${path}`, checker.getDeclaredTypeOfSymbol(symbol));
    }
  });
  return lines;
}

/** Adds the lines of a type. An interface within another type counts by its name and its arguments. */
function describe(context, path, type) {
  const { checker, program, lines, parents } = context;
  const within = (suffix, inner) => describe({ ...context, parents: [...parents, type] }, path + suffix, inner);
  const symbol = type.getSymbol();
  const source = symbol?.declarations?.[0]?.getSourceFile();
  const isNamed = symbol?.flags & (ts.SymbolFlags.Interface | ts.SymbolFlags.Class);
  if (parents.includes(type)) return;
  if (type.isUnion()) return type.types.forEach((inner) => within("", inner));
  if (!(type.flags & ts.TypeFlags.StructuredType)) return void lines.add(`${path}: ${checker.typeToString(type)}`);
  if (checker.isTupleType(type) || (isNamed && (parents.length > 0 || program.isSourceFileDefaultLibrary(source)))) {
    lines.add(`${path}: ${symbol?.name ?? "tuple"}`);
    const parameters = type.objectFlags & ts.ObjectFlags.Reference ? checker.getTypeArguments(type) : [];
    return parameters.forEach((inner, index) => within(`<${index}>`, inner));
  }
  const members = type.getProperties().filter(({ name }) => !name.startsWith("__#"));
  const required = members.filter(({ flags }) => !(flags & ts.SymbolFlags.Optional)).map(({ name }) => name);
  lines.add(INPUTS.test(symbol?.name) ? `${path} requires only: ${required.sort()}` : `${path}: object`);
  for (const member of members) within(`.${checker.symbolToString(member)}`, checker.getTypeOfSymbol(member));
  for (const { type: inner } of checker.getIndexInfosOfType(type)) within("[]", inner);
  for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
    const { parameters, minArgumentCount } = signature;
    for (let count = minArgumentCount; count <= parameters.length; count++) lines.add(`${path} takes ${count}`);
    parameters.forEach((parameter, index) => within(`(${index})`, checker.getTypeOfSymbol(parameter)));
    within("()", signature.getReturnType());
  }
}

const today = await apiOf(WEB);

for (const { version, commit } of RELEASES) {
  test(`the library has the API of version ${version}`, { skip: lacks(commit) }, async () => {
    const released = [...(await withSources(commit, ["package.json", "*.d.ts"], apiOf))];
    assert.ok(released.includes("type . Chat.close takes 0"), "the declarations were read");
    assert.deepEqual(
      released.filter((line) => !today.has(line)),
      [],
    );
  });
}

test("the main module exports each declared function and class", () => {
  const declared = new Set([...today].flatMap((line) => /^value \. (\w+)/.exec(line)?.[1] ?? []));
  assert.deepEqual(Object.keys(library), [...declared].sort());
});
