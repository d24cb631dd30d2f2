// Inventory: the names that programs and operators can use today, as lines of the form `owner: name name`.
//
// Usage at a release: node tests/documented/inventory.js > tests/documented/names.txt

import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import ts from "typescript";
import { program } from "../../client/tests/cluster.js";
import { loadDocuments } from "../../tools/reference-tables.js";
import { WEB } from "../../tools/test-files.js";

const PROGRAMS = { rookery: program, "rookery-bot": process.env.ROOKERY_BOT || join(dirname(program), "rookery-bot") };

const read = (path) => readFile(join(WEB, path), "utf8");
const matches = (text, pattern) => [...text.matchAll(pattern)].map(([, name]) => name);
const line = (owner, names) => [`${owner}:`, ...new Set(names)].join(" ");

/** Returns the exports of the JavaScript library, each with its members or the texts of its union. */
export async function libraryNames() {
  const entries = Object.entries(JSON.parse(await read("package.json")).exports);
  const files = entries.map(([, { types }]) => join(WEB, types));
  const options = { strict: true, module: ts.ModuleKind.NodeNext, target: ts.ScriptTarget.ES2022, types: [] };
  const compiler = ts.createProgram(files, options);
  const checker = compiler.getTypeChecker();
  // The names of the protocol have lines of their own.
  const isOwn = ({ declarations = [] }) =>
    declarations.some((node) => !/(node_modules\/.*|protocol\.d\.ts)$/.test(node.getSourceFile().fileName));
  const membersOf = (type) => {
    if (type.isUnion()) return type.types.flatMap(membersOf);
    if (type.isStringLiteral()) return [type.value];
    return type.getProperties().flatMap((member) => (isOwn(member) ? member.name : []));
  };
  return entries.flatMap(([entry], index) => {
    const module = checker.getSymbolAtLocation(compiler.getSourceFile(files[index]));
    return checker.getExportsOfModule(module).map((symbol) => {
      const target = symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
      const members = isOwn(target) ? membersOf(checker.getDeclaredTypeOfSymbol(target)) : [];
      const kind = target.flags & ts.SymbolFlags.Value ? "value" : "type";
      return line(`${kind} ${join("rookery", entry)} ${symbol.name}`, members);
    });
  });
}

/** Returns the calls of both HTTP APIs, and the requests and events of the socket with their fields. */
async function apiNames() {
  const { socket, calls, admin } = await loadDocuments();
  const { messages, schemas } = socket.components;
  const fieldsOf = ({ $ref, properties = {}, oneOf = [], allOf = [] }) =>
    $ref
      ? fieldsOf(schemas[$ref.split("/").pop()])
      : [...Object.keys(properties), ...[...oneOf, ...allOf].flatMap(fieldsOf)];
  const frames = Object.entries(messages).map(([name, { payload }]) =>
    line(`frame ${name}`, fieldsOf(payload.properties.d ?? payload.properties.ok ?? {})),
  );
  const routes = (kind, { paths }) =>
    Object.entries(paths).map(([path, item]) =>
      line(
        `${kind} ${path}`,
        Object.keys(item).filter((method) => item[method].responses),
      ),
    );
  return [...frames, ...routes("call", calls), ...routes("admin", admin)];
}

/** Returns the flags of a command and of all its subcommands. */
async function flagNames(name, ...words) {
  const { stdout } = await promisify(execFile)(PROGRAMS[name], [...words, "--help"]);
  const lines = [line([name, ...words].join(" "), matches(stdout, /^ {2}(?:-\w,| {3}) (--(?!help)[\w-]+)/gm))];
  const commands = matches(/^Commands:\n(.*?)\n\n/ms.exec(stdout)?.[1] ?? "", /^ {2}(?!help)([a-z][\w-]*)/gm);
  for (const command of commands) lines.push(...(await flagNames(name, ...words, command)));
  return lines;
}

/** Returns the keys of `cluster.toml`, including the disabled ones. */
async function settingNames() {
  const sections = (await read("../cluster.toml")).split(/^#?(?=\[)/m).slice(1);
  return [...new Set(sections.map((text) => line(/^\S+/.exec(text)[0], matches(text, /^#?(\w+) = /gm))))];
}

async function metricNames() {
  const names = matches(await read("../src/admin/metric_descriptions.rs"), /"((?:rookery|process)_\w+)",/g);
  return names.map((name) => line(`metric ${name}`, []));
}

/** Returns the names of the nodes and of `rookery-bot`. */
export async function serverNames() {
  const parts = [apiNames(), flagNames("rookery"), flagNames("rookery-bot"), settingNames(), metricNames()];
  return (await Promise.all(parts)).flat();
}

if (import.meta.url === pathToFileURL(process.argv[1]).href) {
  console.log([...(await libraryNames()), ...(await serverNames())].join("\n"));
}
