// Tests of the field `preview` in the formats that carry the content of a message.

import assert from "node:assert/strict";
import { test } from "node:test";
import { lineOf, rowOf } from "../backup/lines.js";
import { earlierOf, opened } from "../chat-rows.js";
import { readEarlier } from "../earlier-messages/rules.js";
import { CONTENT_MAX, pack, unpack } from "../streams.js";

const texts = { url: "https://birds.example/", title: "Rooks" };
const preview = { ...texts, picture: "data:image/jpeg;base64,AAAA" };
const content = { kind: "text", body: texts.url, preview };

test("a preview reaches readers, other devices and the backup", () => {
  const row = { ...content, mid: "M", conv: /** @type {const} */ ("u:bob"), from: "ann", at: 1, seq: 1, n: 1 };
  const log = { epoch: "E", era: 0 };
  assert.deepEqual(unpack(pack(content)), content);
  assert.deepEqual(opened({ ...row, kind: "mls", preview: undefined }, Object(readEarlier(earlierOf(row, 0)))), row);
  assert.deepEqual(rowOf(Object(lineOf(row, log)), log)?.preview, preview);
});

test("a preview loads nothing, and never costs the text", () => {
  const read = (/** @type {object} */ changes) => unpack(pack({ ...content, ...changes }));
  for (const picture of ["https://birds.example/a.jpg", "data:image/svg+xml;base64,AAAA", 7])
    assert.deepEqual(read({ preview: { ...texts, picture } }), { ...content, preview: texts });
  assert.deepEqual(read({ preview: { title: [] } }), { kind: "text", body: texts.url });
  const body = "x".repeat(CONTENT_MAX - 40);
  assert.deepEqual(read({ body }), { kind: "text", body });
});
