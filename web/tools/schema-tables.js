// Schema tables: turns parts of the OpenAPI and AsyncAPI documents into tables in Markdown.

/** @typedef {Record<string, any>} Json */
/** @typedef {Record<string, Json>} Schemas Named schemas of a document. */
/** @typedef {{ name: string, schema: Json, isRequired: boolean }} Field */

/** Names of `docs/protocol/frames.md` for the schemas and the types of JSON. @type {Record<string, string>} */
const TYPE_NAMES = {
  UserId: "user",
  DeviceId: "device",
  GroupId: "group",
  ConversationId: "conversation",
  IdempotencyKey: "cid",
  MessageId: "mid",
  Epoch: "epoch",
  MessageKind: "kind",
  string: "text",
};
/** Words by which a description marks an integer as a time. The tables name the type instead. */
const TIME = /,? in milliseconds since the Unix epoch/;
/** Start of a paragraph that lists the errors of a call. Each error explains itself, so the manual omits them. */
const ERRORS = /^Fails (with|like) /;
/** Most values that a type lists. More would not fit into the column, and need a table of their own. */
const LISTED_VALUES_MAX = 5;

const code = (/** @type {string} */ text) => `\`${text}\``;
const oneLine = (text = "") => text.replace(/\s+/g, " ").trim();
const number = (/** @type {number} */ value) => value.toLocaleString("en-US");
const label = (/** @type {Field} */ { name, isRequired }) => code(isRequired ? name : `${name}?`);

/** @param {string[]} heads @param {string[][]} rows */
function table(heads, rows) {
  const line = (/** @type {string[]} */ cells) =>
    `|${cells.map((cell) => (cell ? ` ${cell.replaceAll("|", "\\|")} ` : " ")).join("|")}|`;
  return [line(heads), `|${"---|".repeat(heads.length)}`, ...rows.map(line)].join("\n");
}

/**
 * Follows references, and drops the alternative `null`. The outermost description stays.
 *
 * @param {Json} schema @param {Schemas} schemas
 * @returns {Json} The schema, with the `name` of a referenced one, and `isNullable`.
 */
function resolve(schema, schemas) {
  const { $ref, ...own } = schema;
  if ($ref) {
    const name = $ref.split("/").pop();
    return { ...resolve(schemas[name], schemas), name, ...own };
  }
  const { allOf, oneOf, ...rest } = schema;
  const parts = (allOf ?? oneOf)?.filter((/** @type {Json} */ part) => part.type !== "null");
  if (parts?.length === 1) return { ...resolve(parts[0], schemas), isNullable: oneOf?.length > 1, ...rest };
  const types = [schema.type].flat();
  return { ...schema, type: types.find((type) => type !== "null"), isNullable: types.includes("null") };
}

/**
 * Returns the fields of an object, the required ones first. Only these have the order of the source in a document.
 *
 * @param {Json} object @param {Schemas} schemas
 * @returns {Field[]}
 */
function fieldsOf(object, schemas) {
  const { allOf = [], properties = {}, required = [] } = resolve(object, schemas);
  const own = [...new Set([...required, ...Object.keys(properties)])].map((name) => ({
    name,
    schema: resolve(properties[name], schemas),
    isRequired: required.includes(name),
  }));
  return [...allOf.flatMap((/** @type {Json} */ part) => fieldsOf(part, schemas)), ...own];
}

/** @param {Json} schema Result of `resolve`. @param {Schemas} schemas @returns {string} */
function typeName(schema, schemas) {
  if (schema.enum?.length <= LISTED_VALUES_MAX)
    return new Intl.ListFormat("en-GB", { type: "disjunction" }).format(schema.enum.map(code));
  if (schema.items) return `list of ${typeName(resolve(schema.items, schemas), schemas)}s`;
  if (TIME.test(oneLine(schema.description))) return "time";
  return TYPE_NAMES[schema.name] ?? TYPE_NAMES[schema.type] ?? schema.type;
}

/** Returns a sentence with the range or size of a field, unless its description has one. @param {Json} schema */
function limit({ description, minimum = 0, maximum, maxLength, maxItems }) {
  if (/at most|\d to \d/i.test(oneLine(description))) return "";
  if (maximum) return ` Range: ${number(minimum)} to ${number(maximum)}.`;
  if (maxLength) return ` At most ${maxLength % 1024 ? `${number(maxLength)} bytes` : `${maxLength / 1024} KiB`}.`;
  return maxItems ? ` At most ${number(maxItems)}.` : "";
}

/**
 * Returns a row for each field, and below it the rows of its inner fields, down to `depth` further levels.
 *
 * @param {Field[]} fields @param {Schemas} schemas @param {number} depth
 * @returns {string[][]}
 */
function fieldRows(fields, schemas, depth) {
  return fields.flatMap((field) => {
    const { name, schema, isRequired } = field;
    const type = typeName(schema, schemas) + (isRequired && schema.isNullable ? " or `null`" : "");
    const path = schema.items ? `${name}[]` : name;
    const inner = depth ? fieldsOf(schema.items ?? schema, schemas) : [];
    const named = inner.map((each) => ({ ...each, name: `${path}.${each.name}` }));
    const meaning = oneLine(schema.description).replace(TIME, "") + limit(schema);
    return [[label(field), type, meaning], ...fieldRows(named, schemas, depth - 1)];
  });
}

/**
 * Returns two tables for alternative objects: their common fields, and the further fields of each one.
 *
 * @param {Json[]} variants @param {Schemas} schemas @param {string} head
 */
function variantTables(variants, schemas, head) {
  const all = variants.map((variant) => fieldsOf(variant, schemas));
  const isCommon = (/** @type {Field} */ { name }) => all.every((fields) => fields.some((each) => each.name === name));
  const isTag = (/** @type {Field} */ { schema }) => "const" in schema;
  const tag = code(all[0].filter(isTag)[0].name);
  const common = all[0].filter((field) => isCommon(field) && !isTag(field));
  const rows = all.map((fields, index) => [
    code(fields.filter(isTag)[0].schema.const),
    fields.flatMap((field) => (isCommon(field) ? [] : label(field))).join(", "),
    oneLine(variants[index].description),
  ]);
  const tagRow = [tag, "text", "One of the values below, which determines the other fields."];
  return [
    table([head, "type", "meaning"], [...fieldRows(common, schemas, 0), tagRow]),
    table([tag, "other fields", "meaning"], rows),
  ].join("\n\n");
}

/**
 * Returns the table of an object's fields, or an empty text if the object has none.
 *
 * @param {Json} object @param {Schemas} schemas
 * @param {{ head?: string, depth?: number }} [how] Title of the first column, and levels of inner fields to show.
 */
export function fieldTable(object, schemas, { head = "field", depth = 2 } = {}) {
  const { oneOf } = resolve(object, schemas);
  if (oneOf) return variantTables(oneOf, schemas, head);
  const rows = fieldRows(fieldsOf(object, schemas), schemas, depth);
  return rows.length ? table([head, "type", "meaning"], rows) : "";
}

/**
 * Names the fields of a JSON body. If the body is little more than a list, also names the fields of its items.
 *
 * @param {Json | undefined} body Request or response of OpenAPI. @param {Schemas} schemas
 */
function fieldNames(body, schemas) {
  const fields = fieldsOf(body?.content?.["application/json"]?.schema ?? {}, schemas);
  const names = fields.map((field) => {
    const inner = fields.length <= 2 && field.schema.items ? fieldsOf(field.schema.items, schemas) : [];
    return label(field) + (inner.length ? ` (each with ${inner.map(label).join(", ")})` : "");
  });
  return names.join(", ");
}

/** @param {Json} call @returns {Json[]} */
const queryOf = (call) => (call.parameters ?? []).filter((/** @type {Json} */ each) => each.in === "query");

/** @param {string} name @param {Json} call @param {Schemas} schemas */
function callRow(name, call, schemas) {
  const isOpen = call.security?.every((/** @type {Json} */ way) => !Object.keys(way).length);
  const query = queryOf(call).map(({ name, schema, required }) => label({ name, schema, isRequired: required }));
  const takes = [fieldNames(call.requestBody, schemas), query.length ? `in the query: ${query.join(", ")}` : ""];
  return [
    code(name),
    oneLine(call.summary) + (isOpen ? " Needs no token." : ""),
    takes.filter(Boolean).join("; "),
    fieldNames(call.responses[200] ?? call.responses[201], schemas),
  ];
}

/**
 * Returns the lines of a list that describes some calls. A parameter that several calls share is described once.
 *
 * @param {[string, Json][]} calls
 */
function callDetails(calls) {
  const described = new Set();
  return calls.flatMap(([name, call]) => {
    const paragraphs = /** @type {string} */ (call.description ?? "").split("\n\n");
    const description = oneLine(paragraphs.filter((paragraph) => !ERRORS.test(paragraph)).join(" "));
    const parameters = queryOf(call)
      .filter(({ description }) => description)
      .map(({ name, description }) => `  - ${code(name)}: ${oneLine(description)}`)
      .filter((line) => !described.has(line));
    for (const line of parameters) described.add(line);
    return description || parameters.length ? [`- ${code(name)}: ${description}`.trimEnd(), ...parameters] : [];
  });
}

/**
 * Returns the table of some calls, and their longer descriptions in a block that readers can unfold.
 *
 * @param {[string, Json][]} calls Method and path of each call, with its operation of OpenAPI. @param {Schemas} schemas
 */
export function callTable(calls, schemas) {
  const rows = calls.map(([name, call]) => callRow(name, call, schemas));
  const heads = ["call", "effect", "takes", "returns"];
  const withoutEmptyColumns = (/** @type {string[]} */ cells) => cells.filter((_, at) => rows.some((row) => row[at]));
  const overview = table(withoutEmptyColumns(heads), rows.map(withoutEmptyColumns));
  const details = callDetails(calls).join("\n");
  return details
    ? `${overview}\n\n<details><summary>More about these calls</summary>\n\n${details}\n\n</details>\n`
    : overview;
}
