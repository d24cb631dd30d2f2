// Tests of the fields `preview`, `spans` and `buttons` in the formats that carry the content of a message.

import assert from "node:assert/strict";
import { test } from "node:test";
import { contentFieldsIn } from "../../client/model/content-fields.js";
import { latestVersion, project } from "../../client/model/projection.js";
import { lineOf, rowOf } from "../backup/lines.js";
import { earlierOf } from "../chat-rows.js";
import { readEarlier } from "../earlier-messages/rules.js";
import { corrections, envelopeOf } from "../envelope.js";
import { lineOf as sharedLine, rowsOf } from "../group-history/rules.js";
import { opened } from "../opened-message.js";
import { CONTENT_MAX, pack, unpack } from "../streams.js";

const texts = { url: "https://birds.example/", title: "Rooks" };
const preview = { ...texts, picture: "data:image/jpeg;base64,AAAA" };
const content = { kind: "text", body: texts.url, preview };

const fields = { preview, spans: [[0, 5, "bold"]], buttons: [[{ text: "Yes", data: "y" }]] };
const header = { mid: "0".repeat(26), conv: "g:G", from: "ann", at: 1, seq: 1, n: 1 };
const row = { ...content, ...fields, ...header };

test("the fields reach readers, other devices and the backup", () => {
  const log = { epoch: "E", era: 0 };
  assert.deepEqual(unpack(pack(row)), { ...content, ...fields });
  assert.deepEqual(opened({ ...header, kind: "mls" }, Object(readEarlier(earlierOf(row, 0)))), row);
  assert.deepEqual(contentFieldsIn(rowOf(lineOf(row, log), log)), fields);
});

test("unknown fields reach other devices and the backup, unless they have a meaning there", () => {
  const log = { epoch: "E", era: 0 };
  const unknown = { sticker: { id: 7 } };
  const deep = JSON.parse("[".repeat(17) + "]".repeat(17));
  const json = JSON.stringify({ ...content, ...unknown, deep, erased: "other", from: "eve" });
  const stored = { ...unpack(new TextEncoder().encode(json)), ...header };
  assert.deepEqual(stored, { ...content, unknown, ...header });
  assert.deepEqual(earlierOf(stored, 0).sticker, unknown.sticker);
  assert.deepEqual(rowOf(JSON.parse(JSON.stringify(lineOf(stored, log))), log).unknown, unknown);
});

test("an envelope has at most 100 bytes, and does not shorten the longest text", () => {
  const origin = { at: 1_767_225_660_000, from: '"Ölmühle" '.repeat(20) };
  const message = { at: 1, reply_to: header.mid, ttl_s: 2_592_000, client: { import: origin } };
  const e = envelopeOf(message);
  const size = Buffer.byteLength(`,"e":${JSON.stringify(e)}`);
  assert.ok(size > 94 && size <= 100, `${size}`);
  assert.deepEqual(corrections(message, e), {});
  const forged = { ...message, client: { import: { ...origin, from: "Mum" } } };
  assert.equal(corrections(forged, e).client.import.from, e.i[1]);
  const body = "x".repeat(CONTENT_MAX - 40);
  assert.deepEqual(unpack(pack({ kind: "text", body, e })), { kind: "text", body, e });
});

test("a preview loads nothing, and never costs the text", () => {
  const read = (/** @type {object} */ changes) => unpack(pack({ ...content, ...changes }));
  for (const picture of ["https://birds.example/a.jpg", "data:image/svg+xml;base64,AAAA", 7])
    assert.deepEqual(read({ preview: { ...texts, picture } }), { ...content, preview: texts });
  assert.deepEqual(read({ preview: { title: [] } }), { kind: "text", body: texts.url });
  const body = "x".repeat(CONTENT_MAX - 40);
  assert.deepEqual(read({ body, spans: [] }), { kind: "text", body, spans: [] });
});

test("invalid spans and buttons are left out", () => {
  const spans = [[-1, 2, "bold"], [0, 0, "bold"], [0.5, 1, "bold"], [0, 1, "blink"], null, "abc", [1, 2, "pre", "sh"]];
  assert.deepEqual(contentFieldsIn({ spans }), { spans: [[1, 2, "pre"]] });
  assert.deepEqual(contentFieldsIn({ spans: "bold", buttons: [[], 7] }), {});
  const link = { text: "Open", url: "https://birds.example/" };
  const wrong = [
    null,
    { text: "", data: "x" },
    { text: "A", data: "é".repeat(33) },
    { text: "A", url: "javascript:1" },
  ];
  assert.deepEqual(contentFieldsIn({ buttons: [[...wrong, { ...link, more: 1 }]] }), { buttons: [[link]] });
  const many = contentFieldsIn({
    spans: Array(200).fill([0, 1, "code"]),
    buttons: Array(20).fill(Array(9).fill(link)),
  });
  assert.deepEqual([many.spans.length, many.buttons.flat().length, many.buttons[0].length], [100, 100, 8]);
});

test("an edit replaces spans and buttons, and marks only another text, also in a shared history", () => {
  const context = { me: "bob", delivered: 0, read: 0, starred: [] };
  const summary = (message) => ({ ...contentFieldsIn(message), preview: 0, edited: !!message.edited });
  for (const [changes, expected] of [
    [
      { body: row.body, spans: [] },
      { spans: [], edited: false },
    ],
    [
      { body: "Done", buttons: fields.buttons },
      { buttons: fields.buttons, edited: true },
    ],
  ]) {
    const edit = { ...header, mid: `${"0".repeat(25)}1`, seq: 2, kind: ".edit", reply_to: row.mid, ...changes };
    const place = { conv: row.conv, admin: "cat", start: { seq: 9, at: 9 }, era: 0 };
    const [shared, ...notes] = rowsOf(JSON.parse(sharedLine(row, [edit], 0)), place);
    for (const message of [project(row, [edit], context), latestVersion(row, [edit]), project(shared, notes, context)])
      assert.deepEqual(summary(message), { ...expected, preview: 0 });
  }
});
