// Reference tables: writes the tables of requests, events and calls in the manual from the documents of a node.
//
// Usage: npm run tables. The environment variable ROOKERY names the program, if it is not in `target`.
//
// A page marks each table by a line `<!-- generated: KIND NAMES -->` and a line `<!-- end -->`:
//
//   request send                           parameters of a request on the WebSocket
//   reply send                             fields of its `ok`
//   event message                          fields of an event
//   calls /v1/login, GET /v1/groups*       calls of the HTTP API, in this order. `*` stands for any rest of a path
//   admin /admin/users*                    calls of the admin API
//   schema Problem                         fields of a schema of the HTTP API

import { randomBytes } from "node:crypto";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { pathToFileURL } from "node:url";
import { start } from "../client/tests/cluster.js";
import { callTable, fieldTable } from "./schema-tables.js";
import { WEB } from "./test-files.js";

/** @import { Json } from "./schema-tables.js" */
/** @typedef {{ socket: Json, calls: Json, admin: Json }} Documents AsyncAPI, and OpenAPI for clients and for operators. */

const ROOT = new URL("../../", import.meta.url);
const REGION = /^(<!-- generated: (\w+) (.+) -->\n)(?:(?!<!--).*\n)*<!-- end -->$/gm;
const METHODS = ["get", "head", "post", "put", "patch", "delete"];

/** Starts a node, and returns its documents. @returns {Promise<Documents>} */
export async function loadDocuments() {
  const token = randomBytes(32).toString("hex");
  // No page is opened, so the chat needs no bundle.
  const { urls, stop } = await start(1, `[admin]\ntoken = "${token}"\n`, { pages: WEB, url: "" });
  const load = async (/** @type {URL} */ url, headers = {}) => {
    const answer = await fetch(url, { headers });
    if (!answer.ok) throw new Error(`${url} answers ${answer.status}`);
    return answer.json();
  };
  try {
    const admin = new URL("/admin/openapi.json", urls[0]);
    admin.port = `${Number(admin.port) + 100}`;
    return {
      socket: await load(new URL("/v1/asyncapi.json", urls[0])),
      calls: await load(new URL("/v1/openapi.json", urls[0])),
      admin: await load(admin, { authorization: `Bearer ${token}` }),
    };
  } finally {
    await stop();
  }
}

/** Returns the text of each page that can have generated tables, by its path from the root of the repository. */
export async function readPages() {
  const protocol = (await readdir(new URL("docs/protocol", ROOT))).map((name) => `docs/protocol/${name}`);
  const pages = new Map();
  for (const path of [...protocol, "docs/clients/http-api.md", "docs/reference/admin-api.md"]) {
    pages.set(path, await readFile(new URL(path, ROOT), "utf8"));
  }
  return /** @type {Map<string, string>} */ (pages);
}

/** Returns all calls of an OpenAPI document, each with method and path. @param {Json} document @returns {[string, Json][]} */
const callsOf = ({ paths }) =>
  Object.keys(paths).flatMap((path) =>
    METHODS.filter((method) => paths[path][method]).map(
      (method) => /** @type {[string, Json]} */ ([`${method.toUpperCase()} ${path}`, paths[path][method]]),
    ),
  );

/** Returns the calls that match a list of patterns, in its order. @param {Json} document @param {string} patterns */
function selectCalls(document, patterns) {
  const selected = patterns.split(", ").flatMap((pattern) => {
    const matches = (/** @type {string} */ name) =>
      pattern.endsWith("*") ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
    const found = callsOf(document).filter(([name]) => matches(name) || matches(name.split(" ")[1]));
    if (!found.length) throw new Error(`no call matches \`${pattern}\`: correct its mark in the manual`);
    return found;
  });
  return [...new Map(selected)];
}

/** Returns the table of each request, reply and event, by the words of its mark. @param {Json} document */
function socketTables({ components: { messages, schemas } }) {
  const tables = new Map();
  for (const [name, { payload }] of Object.entries(/** @type {Record<string, Json>} */ (messages))) {
    const { op, ev, d, ok } = payload.properties;
    if (op) tables.set(`request ${op.const}`, fieldTable(d, schemas) || "The request has no parameters.");
    if (ev) tables.set(`event ${ev.const}`, fieldTable(d, schemas) || "The event has no fields.");
    // An empty reply needs no table: the example of its request shows it.
    const reply = ok && fieldTable(ok, schemas, { head: "field of `ok`" });
    if (reply) tables.set(`reply ${name.replace(/\.ok$/, "")}`, reply);
  }
  return /** @type {Map<string, string>} */ (tables);
}

/**
 * Returns the pages with current tables, and the requests, replies, events and calls that no page has.
 *
 * @param {Map<string, string>} pages @param {Documents} documents
 */
export function renew(pages, documents) {
  const frames = socketTables(documents.socket);
  const missing = new Set([
    ...frames.keys(),
    ...callsOf(documents.calls).map(([name]) => `calls ${name}`),
    ...callsOf(documents.admin).map(([name]) => `admin ${name}`),
  ]);
  /** @param {string} kind @param {string} names */
  const generate = (kind, names) => {
    if (kind === "calls" || kind === "admin") {
      const calls = selectCalls(documents[kind], names);
      for (const [name] of calls) missing.delete(`${kind} ${name}`);
      return callTable(calls, documents[kind].components.schemas);
    }
    const { schemas } = documents.calls.components;
    if (kind === "schema" && schemas[names]) return fieldTable(schemas[names], schemas, { depth: 0 });
    const mark = `${kind} ${names}`;
    if (!frames.has(mark)) throw new Error(`the documents have no \`${mark}\`: correct its mark in the manual`);
    missing.delete(mark);
    return frames.get(mark);
  };
  const renewed = new Map(pages);
  for (const [path, text] of pages) {
    if (text.replace(REGION, "").includes("<!-- generated")) throw new Error(`a table in ${path} lacks its end mark`);
    renewed.set(
      path,
      text.replace(REGION, (_, mark, kind, names) => `${mark}${generate(kind, names)}\n<!-- end -->`),
    );
  }
  return { renewed, missing: [...missing] };
}

/** Remedy for the entries of `missing`. */
export const ADD_MARKS = "name these in a mark `<!-- generated: … -->` of the manual, and run `npm run tables`";

if (import.meta.url === pathToFileURL(process.argv[1] ?? "").href) {
  const pages = await readPages();
  const { renewed, missing } = renew(pages, await loadDocuments());
  for (const [path, text] of renewed) {
    if (text !== pages.get(path)) await writeFile(new URL(path, ROOT), text);
  }
  if (missing.length) {
    console.error(`${ADD_MARKS}:\n  ${missing.join("\n  ")}`);
    process.exitCode = 1;
  }
}
