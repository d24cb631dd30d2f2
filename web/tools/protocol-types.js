// Generates `client/protocol.d.ts` from the two documents that a node serves.
//
// Usage: node tools/protocol-types.js http://127.0.0.1:8080 [--check]

import { readFile, writeFile } from "node:fs/promises";
import { pathToFileURL } from "node:url";

const file = new URL("../client/protocol.d.ts", import.meta.url);

/** @typedef {Record<string, any>} Json */

/** @param {string} [text] @param {string} [indent] */
function comment(text, indent = "") {
  const first = text?.split("\n\n")[0]?.replace(/\s+/g, " ").trim();
  return first ? `${indent}/** ${first} */\n` : "";
}

/**
 * Returns the TypeScript type of a JSON schema.
 * @param {Json} schema @param {(name: string) => string} named @param {string} indent
 * @returns {string}
 */
function type(schema, named, indent = "") {
  if (schema.$ref) return named(schema.$ref.split("/").pop());
  if (schema.allOf) return schema.allOf.map((/** @type {Json} */ part) => type(part, named, indent)).join(" & ");
  if (schema.oneOf) return schema.oneOf.map((/** @type {Json} */ part) => type(part, named, indent)).join(" | ");
  if ("const" in schema) return JSON.stringify(schema.const);
  if (schema.enum) return schema.enum.map((/** @type {unknown} */ value) => JSON.stringify(value)).join(" | ");
  const types = [schema.type].flat().map((name) => {
    if (name === "integer") return "number";
    if (name === "array") return `(${type(schema.items, named, indent)})[]`.replace(/^\((\w+)\)/, "$1");
    return name === "object" ? object(schema, named, indent) : name;
  });
  return types.join(" | ");
}

/** @param {Json} schema @param {(name: string) => string} named @param {string} indent */
function object({ properties = {}, required = [] }, named, indent) {
  const inner = `${indent}  `;
  const fields = Object.entries(properties).map(
    ([name, field]) =>
      `${comment(field.description, inner)}${inner}${name}${required.includes(name) ? "" : "?"}: ${type(field, named, inner)};\n`,
  );
  return fields.length ? `{\n${fields.join("")}${indent}}` : "{}";
}

/**
 * Returns the content of `protocol.d.ts`.
 * @param {Json} asyncapi @param {Json} openapi
 */
export function generate(asyncapi, openapi) {
  const socket = asyncapi.components.schemas,
    http = openapi.components.schemas;
  const bare = (/** @type {string} */ name) => name;
  const plain = (/** @type {Json} */ schema) => type(schema, bare).replace(/\s*\/\*\*.*?\*\//g, "");
  const differs = (/** @type {string} */ name) => name in socket && plain(http[name]) !== plain(socket[name]);
  // A schema that differs between the documents has two types. So have all schemas that contain it.
  const twice = new Set(Object.keys(http).filter(differs));
  for (let size = 0; size !== twice.size;) {
    size = twice.size;
    for (const name in http) {
      type(http[name], (inner) => (name in socket && twice.has(inner) && twice.add(name), inner));
    }
  }
  const named = (/** @type {string} */ name) => (twice.has(name) ? `Http${name}` : name);
  const declare = (/** @type {string} */ name, /** @type {Json} */ schema, /** @type {typeof bare} */ names) =>
    `${comment(schema.description)}export type ${names(name)} = ${type(schema, names)};\n`;

  const { messages } = asyncapi.components;
  const payload = (/** @type {string} */ name, /** @type {string} */ field) =>
    type(messages[name].payload.properties[field], bare);
  const ops = Object.keys(asyncapi.operations)
    .filter((op) => messages[`${op}.ok`])
    .map(
      (op) =>
        `${comment(messages[op].summary, "  ")}  "${op}": { d: ${payload(op, "d")}; ok: ${payload(`${op}.ok`, "ok")} };\n`,
    );
  const events = Object.keys(messages)
    .filter((name) => name.startsWith("ev."))
    .map((name) => `${comment(messages[name].summary, "  ")}  ${name.slice(3)}: ${payload(name, "d")};\n`);

  const calls = Object.entries(openapi.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, call]) => {
      const parameters = (call.parameters ?? []).filter((/** @type {Json} */ parameter) => parameter.in !== "header");
      const given = object(
        {
          properties: Object.fromEntries(
            parameters.map((/** @type {Json} */ p) => [p.name, { ...p.schema, description: p.description }]),
          ),
          required: parameters.filter((/** @type {Json} */ p) => p.required).map((/** @type {Json} */ p) => p.name),
        },
        named,
        "  ",
      );
      const body = call.requestBody?.content["application/json"]?.schema;
      // A call with parameters needs an object, even if its body is optional. The released type of a bot's link also takes null.
      const needsObject = given !== "{}" && path !== "/v1/bots/{user}/link";
      const fields = body ? type(body, named).replace(/ \| null$/, (end) => (needsObject ? "" : end)) : "";
      const all = [given === "{}" ? "" : given, fields].filter(Boolean).join(" & ") || "{}";
      const answer = (call.responses[200] ?? call.responses[201])?.content?.["application/json"]?.schema;
      return `${comment(call.summary, "  ")}  "${method.toUpperCase()} ${path}": { given: ${all}; ok: ${answer ? type(answer, named) : "void"} };\n`;
    }),
  );

  return [
    "// Types of the protocol, generated by `tools/protocol-types.js` from the documents that a node serves.\n",
    ...Object.keys(socket)
      .sort()
      .map((name) => declare(name, socket[name], bare)),
    ...Object.keys(http)
      .sort()
      .filter((name) => !(name in socket) || twice.has(name))
      .map((name) => declare(name, http[name], named)),
    `/** Codes of refusals. */\nexport type Codes = ErrorCode;\n`,
    `/** Requests on the WebSocket, with their replies. */\nexport interface Ops {\n${ops.join("")}}\n`,
    `/** Events on the WebSocket. */\nexport interface Events {\n${events.join("")}}\n`,
    `/** Calls of the HTTP API. \`given\` has the parameters and the fields of the body. */\nexport interface Calls {\n${calls.join("")}}\n`,
  ].join("\n");
}

/** Reads both documents of a node and returns the types. @param {string} url */
export async function generateFrom(url) {
  const read = async (/** @type {string} */ path) => (await fetch(new URL(path, url))).json();
  return generate(await read("/v1/asyncapi.json"), await read("/v1/openapi.json"));
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? "").href) {
  const [url = "http://127.0.0.1:8080", check] = process.argv.slice(2);
  const text = await generateFrom(url);
  if (check !== "--check") {
    await writeFile(file, text);
  } else if (text !== (await readFile(file, "utf8"))) {
    console.error("client/protocol.d.ts is outdated: run `node tools/protocol-types.js URL`");
    process.exitCode = 1;
  }
}
