// Released API: each export, member, parameter and type in the declarations of each release still exists.
// A union that programs receive has no more members than in the newest release, unless that release declares it open.

import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import ts from "typescript";
import { RELEASES } from "../../tests/upgrades/recordings.js";
import { lacks, withSources } from "../../tests/upgrades/released-sources.js";
import * as library from "../rookery.js";
import { findGrowth } from "./union-growth.js";

const WEB = fileURLToPath(new URL("../..", import.meta.url));
/** Types that applications build or implement, so that a further required member breaks them. */
const INPUTS = /Options$|^(Draft|Report|Store)$/;
const OPTIONS = { strict: true, module: ts.ModuleKind.NodeNext, target: ts.ScriptTarget.ES2022, types: [] };
const DECLARATIONS = ["package.json", "*.d.ts"];

/** Returns the entry points of the package in a folder, each with the path of its declarations. */
const entriesOf = async (folder) =>
  Object.entries(JSON.parse(await readFile(join(folder, "package.json"), "utf8")).exports);

/** Returns the API of the package in a folder: one line for each statement that a program can rely on. */
async function apiOf(folder) {
  const entries = await entriesOf(folder);
  const files = entries.map(([, { types }]) => join(folder, types));
  const program = ts.createProgram(files, OPTIONS);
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
    const released = [...(await withSources(commit, DECLARATIONS, apiOf))];
    assert.ok(released.includes("type . Chat.close takes 0"), "the declarations were read");
    assert.deepEqual(
      released.filter((line) => !today.has(line)),
      [],
    );
  });
}

const newest = RELEASES.at(-1);

test(`no closed union of the results has grown since ${newest.version}`, { skip: lacks(newest.commit) }, async () => {
  const present = new Map(await entriesOf(WEB));
  const growth = await withSources(newest.commit, DECLARATIONS, async (folder) => {
    const pairOf = ([entry, { types }]) => [join(folder, types), join(WEB, present.get(entry).types)];
    return findGrowth((await entriesOf(folder)).map(pairOf), OPTIONS);
  });
  assert.deepEqual(growth, [], "a program that handles each member would stop compiling: add a property instead");
});

/** Declarations of two versions. Only the later one has the text between « and ». */
const PLANTED = `
  /** Later versions can add causes. */
  export type Cause = "offline" «| "busy"»;
  /** «Later versions can add states.» */
  export type State = "ok" | "full" «| "blocked"»;
  interface Live<T> { subscribe(listener: (value: T) => void): void }
  interface Timer { type: string }
  «interface Gap extends Timer { count: number }»
  interface Message { change?: Timer «| Gap»; cause?: Cause; by: string «| null»; «mood?: "glad" | "sad"» }
  interface Ops { send: { d: "text" «| "poll"»; ok: "sent" «| "queued"» }; «ping: { d: 1; ok: 2 }» }
  interface Chat {
    state: Live<State>;
    load(order: "old" «| "new"»): Promise<readonly Message[]>;
    next(): «{ ev: "left"; n: number } |» { ev: "read"; n: number «| null» } | { ev: "typing"; n: number };
    «on(event: "sound", listener: (what: "ring") => void): void;»
    on(event: "link", listener: (what: "up" «| "down"») => void): void;
    ask<Op extends keyof Ops>(op: Op, d: Ops[Op]["d"]): Promise<Ops[Op]["ok"]>;
  }
  interface Options { url: string «| string[]»; keep?(why: "start" «| "retry"»): boolean «| number» }
  export function open(options: Options): Chat;
  export {};`;

test("growth is found in results, properties and arguments of callbacks, but not in inputs or open unions", async (t) => {
  const folder = await mkdtemp(join(tmpdir(), "rookery-unions-"));
  t.after(() => rm(folder, { recursive: true }));
  const files = ["released.d.ts", "present.d.ts"].map((name) => join(folder, name));
  await writeFile(files[0], PLANTED.replace(/«.*?»/g, ""));
  await writeFile(files[1], PLANTED.replace(/[«»]/g, ""));
  assert.deepEqual(findGrowth([files], { ...OPTIONS, lib: ["lib.es5.d.ts"] }), [
    'Chat.ask()[send][ok]: "queued"',
    "Chat.next().n: null",
    'Chat.next(): { ev: "left"; n: number; }',
    'Chat.on(listener)(what): "down"',
    "Message.by: null",
    "Message.change: Gap",
    'Options.keep(why): "retry"',
    'State: "blocked"',
  ]);
});

test("the main module exports each declared function and class", () => {
  const declared = new Set([...today].flatMap((line) => /^value \. (\w+)/.exec(line)?.[1] ?? []));
  assert.deepEqual(Object.keys(library), [...declared].sort());
});
