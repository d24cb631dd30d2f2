// Tests of exports and imports without a cluster: what is written, and what is read from files of other people.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { pack } from "../../e2ee/streams.js";
import { SafeNames } from "../archive/file-names.js";
import { divideLongMessages, draftFor } from "../archive/outgoing-messages.js";
import { openArchive } from "../archive/reader.js";
import { readOwnFormat } from "../archive/own-format.js";
import { ZipWriter } from "../archive/zip-writer.js";

// The module also creates elements, whose base class only browsers have.
Object.assign(globalThis, { HTMLElement: class {} });
const { pageOf } = await import("../archive/page.js");
const { asWritten } = await import("../messages/imported-messages.js");

/** @param {Record<string, string | Uint8Array<ArrayBuffer>>} files */
async function zipFile(files, name = "chat.zip") {
  /** @type {(Uint8Array<ArrayBuffer> | Blob)[]} */
  const pieces = [];
  const writer = new ZipWriter({ write: async (piece) => pieces.push(piece) });
  for (const [path, content] of Object.entries(files)) await writer.add(path, new Blob([content]));
  await writer.end();
  return new File(pieces, name);
}

const CHAT = "24/12/20, 14:06 - Ann: Zoë.jpg (file attached)\n24/12/20, 14:07 - Bob: nice";

test("names of files are safe and different", () => {
  const names = new SafeNames();
  const cases = {
    "../../etc/passwd": "_.._etc_passwd",
    "a/b\\c:d.txt": "a_b_c_d.txt",
    "CON.txt": "_CON.txt",
    con: "_con",
    "": "file.jpg",
    "photo.jpg": "photo.jpg",
    "Photo.JPG": "Photo (2).JPG",
    "\u202egpj.exe": "gpj.exe",
    "page.html": "page.html.txt",
    " . ": "file (2).jpg",
  };
  for (const [wanted, name] of Object.entries(cases))
    assert.equal(names.next(wanted, "image/jpeg").replace(/^(_con|_\.\._etc_passwd)\.jpg$/, "$1"), name);
  assert.ok(new TextEncoder().encode(names.next(`${"ü🎂".repeat(200)}.pdf`)).length < 200);
});

test("texts of an export stay texts", () => {
  const text = `<script>alert(1)</script>"'&\u0001 https://example.org/?a=1&b="x`;
  const message = {
    id: `"><b>`,
    from: text,
    at: 1e12,
    kind: "text",
    text,
    reactions: [{ emoji: text, users: [text] }],
  };
  const file = { path: `files/a"b c.jpg`, name: text, type: "image/jpeg", size: 1 };
  const page = [
    ...pageOf({
      title: text,
      me: "ann",
      isGroup: true,
      at: 1e12,
      nameOf: (user) => user,
      messages: [message, { ...message, file, kind: "media" }, { ...message, kind: "note" }],
    }),
  ].join("");
  assert.doesNotMatch(page, /<script|"><b>/);
  assert.ok(!page.includes("\u0001"));
  assert.match(page, /href="https:\/\/example.org\/\?a=1&amp;b="/);
  assert.match(page, /src="files\/a%22b%20c.jpg"/);
  assert.match(page, /default-src &#39;none&#39;/);
});

test("damaged fields of an export are left out and counted", () => {
  const good = { id: "1", from: "ann", at: 1e12, kind: "text", text: "hi" };
  const messages = [
    null,
    7,
    {},
    { ...good, from: {} },
    { ...good, at: "x" },
    { ...good, at: 1e300 },
    { ...good, text: { a: 1 } },
    { ...good, expires_at: 5 },
    { ...good, reactions: [null, { emoji: 1, users: "x" }], poll: 7, file: [] },
    good,
  ];
  const archive = readOwnFormat(JSON.stringify({ format: "rookery-chat", people: { ann: 1 }, messages }));
  assert.deepEqual(
    archive?.messages.map(({ text }) => text),
    ["File (not in the export)\nhi", "hi"],
  );
  assert.deepEqual([archive?.notes, archive?.warnings.unread?.count], [1, 7]);
  assert.equal(readOwnFormat("[]"), undefined);
  assert.equal(readOwnFormat("{"), undefined);
});

test("an export of the release aa3ab08 opens", async () => {
  const archive = await openArchive([
    new File([await readFile(new URL("export-aa3ab08.zip", import.meta.url))], "Bob.zip"),
  ]);
  assert.deepEqual(
    archive.messages.map(({ from, text }) => [from, text]),
    [
      ["ann", "The lake at seven?"],
      ["bob", "Yes"],
      ["ann", "The list"],
    ],
  );
  assert.deepEqual(archive.messages[0].reactions, [{ emoji: "👍", people: ["bob"] }]);
  const file = await archive.files.get("files/Packliste für Zoë.txt")?.open();
  assert.equal(await file?.text(), "tent, größe 4 🎂\n");
});

test("a chat is found in archives as systems make them", async () => {
  const files = {
    "__MACOSX/Export/._WhatsApp Chat with Ann.txt": CHAT,
    "Export/.DS_Store": "x",
    "Export/WhatsApp Chat with Ann.txt": `\ufeff${CHAT.replace("\n", "\r\n")}`,
    [`Export/${"Zoë.jpg".normalize("NFD")}`]: "photo",
  };
  const archive = await openArchive([await zipFile(files)]);
  assert.equal(archive.title, "Ann");
  assert.equal(await (await archive.files.get("Zoë.jpg")?.open())?.text(), "photo");
  const loose = await openArchive([new File(["photo"], "Zoë.jpg".normalize("NFD")), new File([CHAT], "_chat.txt")]);
  assert.equal(loose.files.size, 1);
});

test("files without a chat are refused with the reason", async () => {
  const cases = /** @type {[File, RegExp][]} */ ([
    [await zipFile({ "a.txt": "hello", "b.docx": "x" }), /No chat was found/],
    [await zipFile({ "a.zip": "x" }), /contains other ZIP files/],
    [await zipFile({ "a/_chat.txt": CHAT, "b/_chat.txt": CHAT }), /2 chats/],
    [new File(["hello"], "a.txt"), /No chat was found/],
    [new File(['{"messages": [{"id"'], "result.json"), /damaged or incomplete/],
    [new File(["<html>"], "messages.html"), /choose the format JSON/],
    [new File(["hello"], "a.pdf"), /not an exported chat/],
  ]);
  for (const [file, reason] of cases)
    await assert.rejects(
      openArchive([file]),
      (/** @type {Error} */ { message }) => reason.test(message),
      String(reason),
    );
});

test("a message of any length fits into messages of the cluster", () => {
  const text = "Grüße 🎂 ".repeat(9_000);
  const parts = divideLongMessages([{ id: "a", from: "Ann", at: 1, text }]);
  assert.equal(parts.map((part) => part.text).join(" "), text);
  for (const part of parts) assert.ok(new TextEncoder().encode(part.text).length <= 30_000);
  assert.equal(new Set(parts.map(({ id }) => id)).size, parts.length);
});

test("each part of a long text or caption can be encrypted", () => {
  const photo = { name: "ü".repeat(255), thumb: "A".repeat(11_000) };
  for (const text of ["a".repeat(25_000), '"'.repeat(12_000)]) {
    for (const file of [undefined, "a.jpg"]) {
      const parts = divideLongMessages([{ id: "a", from: "Ann", at: 1, text, file }]);
      assert.equal(parts.map((part) => part.text).join(""), text);
      for (const part of parts) {
        const draft = draftFor(part, { people: [], now: 1, file: part.file && photo });
        assert.doesNotThrow(() => pack({ kind: "text", ...draft }));
      }
    }
  }
});

test("a WhatsApp export among the files of a Telegram chat is an attachment", async () => {
  const file = "files/WhatsApp Chat.txt";
  const messages = [{ id: 1, type: "message", date_unixtime: "1700000000", from: "Ann", file }];
  const zip = await zipFile({ "result.json": JSON.stringify({ messages }), [file]: "28/12/2020, 14:05 - Bob: hi" });
  assert.deepEqual([...(await openArchive([zip])).files.keys()], [file]);
});

test("an imported message is shown as it was written", () => {
  const people = [
    { id: "Ann", name: "Ann", count: 1 },
    { id: "Bob", name: "Bob", count: 1 },
  ];
  const given = {
    id: "a",
    from: "Ann",
    at: 1e12,
    text: "hi",
    edited: true,
    reactions: [{ emoji: "❤️", people: ["Bob", "Ann"] }],
  };
  const { body, client } = draftFor(given, { people, me: "Bob", now: 2e12 });
  const stored = /** @type {any} */ ({
    conv: "g:1",
    from: "bob-1",
    at: 2e12,
    body,
    client,
    state: "sent",
    reactions: [],
  });
  const { from, at, edited, reactions, state } = asWritten(stored);
  assert.deepEqual(
    { from, at, edited, reactions, state },
    { from: "~Ann", at: 1e12, edited: true, state: "received", reactions: [{ emoji: "❤️", users: ["bob-1", "~Ann"] }] },
  );
  assert.equal(asWritten(stored), asWritten(stored));
  // Between two people, nobody can write in the name of the other one.
  assert.equal(asWritten({ ...stored, conv: "u:ann" }).from, "bob-1");
  const many = draftFor(
    { ...given, reactions: Array.from({ length: 99 }, () => ({ emoji: "❤️", people: ["Ann".repeat(9)] })) },
    { people, now: 2e12 },
  );
  assert.ok(JSON.stringify(many.client).length < 1_024);
});
