// Tests of the generated tables of the manual, against the documents of a real node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { skip } from "../../client/tests/cluster.js";
import { ADD_MARKS, loadDocuments, readPages, renew } from "../reference-tables.js";

const pages = await readPages();
const documents = skip ? undefined : await loadDocuments();

/** Returns the pages whose tables differ from the documents. */
const outdated = (given) =>
  [...renew(pages, given).renewed].filter(([path, text]) => text !== pages.get(path)).map(([path]) => path);

test("the tables of the manual are those of the node's documents", { skip }, () => {
  const paths = outdated(documents);
  assert.deepEqual(paths, [], `run \`cargo build\`, and then \`npm run tables\` in web/, to renew ${paths.join(", ")}`);
});

test("the manual has each request, reply, event and call", { skip }, () => {
  const { missing } = renew(pages, documents);
  assert.deepEqual(missing, [], `${ADD_MARKS}: ${missing.join(", ")}`);
});

test("a changed description makes its page outdated", { skip }, () => {
  const changed = structuredClone(documents);
  changed.socket.components.schemas.AuthRequest.properties.token.description = "Other words.";
  changed.admin.paths["/admin/usage"].get.summary = "Other words.";
  assert.deepEqual(outdated(changed), ["docs/protocol/requests.md", "docs/reference/admin-api.md"]);
});

test("a new request, event or call without a table is reported", { skip }, () => {
  const changed = structuredClone(documents);
  const { messages } = changed.socket.components;
  messages.wave = { payload: { properties: { op: { const: "wave" }, d: {} } } };
  messages["ev.wave"] = { payload: { properties: { ev: { const: "wave" }, d: {} } } };
  changed.calls.paths["/v1/waves"] = { post: {} };
  changed.admin.paths["/admin/waves"] = { get: {} };
  const expected = ["request wave", "event wave", "calls POST /v1/waves", "admin GET /admin/waves"];
  assert.deepEqual(renew(pages, changed).missing, expected);
});

test("a mark with an unknown name or without an end is refused", { skip }, () => {
  const renewPage = (text) => () => renew(new Map([["page", text]]), documents);
  assert.throws(renewPage("<!-- generated: request wave -->\n<!-- end -->\n"), /no `request wave`/);
  assert.throws(renewPage("<!-- generated: calls /v1/waves* -->\n<!-- end -->\n"), /no call matches/);
  const unended = "<!-- generated: request ack -->\nProse.\n<!-- generated: request ping -->\n<!-- end -->\n";
  assert.throws(renewPage(unended), /lacks its end mark/);
});
