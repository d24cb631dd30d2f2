// Tests of reading and writing ZIP files.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { ZipWriter as LibraryWriter } from "@zip.js/zip.js/lib/zip-core-custom.js";
import { ArchiveError, listZip, unzip } from "../archive/zip-reader.js";
import { ZipWriter } from "../archive/zip-writer.js";

/** @param {Record<string, string | Blob>} files */
async function zip(files, pack = true) {
  /** @type {(Uint8Array<ArrayBuffer> | Blob)[]} */
  const pieces = [];
  const writer = new ZipWriter({ write: async (piece) => pieces.push(piece) });
  for (const [name, content] of Object.entries(files)) await writer.add(name, new Blob([content]), { pack });
  await writer.end();
  return new Blob(pieces);
}

/** @param {Blob} blob @returns {Promise<Record<string, string>>} */
async function contentOf(blob) {
  const entries = await listZip(blob);
  return Object.fromEntries(
    await Promise.all(entries.map(async (entry) => [entry.name, await (await unzip(blob, entry)).text()])),
  );
}

/** Changes bytes of an archive. @param {Blob} blob @param {(view: DataView, bytes: Buffer) => void} change */
async function changed(blob, change) {
  const buffer = await blob.arrayBuffer();
  change(new DataView(buffer), Buffer.from(buffer));
  return new Blob([buffer]);
}

const FILES = { "chat.html": "<p>hello</p>".repeat(1_000), "files/größe 🎂.txt": "ü", empty: "" };

test("the checksum is the one of ZIP", async () => {
  const bytes = Buffer.from(await (await zip({ digits: "123456789" })).arrayBuffer());
  assert.equal(bytes.readUInt32LE(bytes.indexOf("PK\x01\x02") + 16), 0xcbf4_3926);
});

test("files come back as they were", async () => {
  assert.deepEqual(await contentOf(await zip(FILES)), FILES);
  assert.deepEqual(await contentOf(await zip(FILES, false)), FILES);
});

test("an archive is still found behind other bytes and before a comment", async () => {
  const blob = await changed(await zip(FILES), (view) => view.setUint16(view.byteLength - 2, 5, true));
  assert.deepEqual(await contentOf(new Blob(["#!/bin/sh\n", blob, "hello"])), FILES);
});

test("more files than an old archive can count", async (t) => {
  // Adding so many files takes half a minute, so the list of zip.js gets copies of the first one before it is written.
  const { close } = LibraryWriter.prototype;
  t.mock.method(LibraryWriter.prototype, "close", function (...given) {
    const [empty, last] = this.fileEntries.values();
    this.fileEntries = new Map([...Array(65_535).fill(empty), last].entries());
    return close.apply(this, given);
  });
  const blob = await zip({ empty: "", last: "last" }, false);
  const bytes = Buffer.from(await blob.arrayBuffer());
  assert.equal(bytes.readBigUInt64LE(bytes.lastIndexOf("PK\x06\x06") + 32), 65_536n, "the count of ZIP64");
  const entries = await listZip(blob);
  assert.equal(entries.length, 65_536);
  assert.equal(await (await unzip(blob, entries[65_535])).text(), "last");
});

test("another program reads the archive, and its archives are read", async (context) => {
  const folder = await mkdtemp(join(tmpdir(), "zip-"));
  context.after(() => rm(folder, { recursive: true }));
  const file = join(folder, "a.zip");
  await writeFile(file, Buffer.from(await (await zip(FILES)).arrayBuffer()));
  const python = (/** @type {string} */ code) =>
    execFileSync("python3", ["-c", `import sys, zipfile\n${code}`, file], { encoding: "utf8" });
  try {
    python("");
  } catch {
    return context.skip("python3 is not installed");
  }
  assert.equal(
    python("z = zipfile.ZipFile(sys.argv[1]); print(z.testzip(), len(z.read('chat.html')))"),
    "None 12000\n",
  );
  // Output that cannot go back has sizes after the data, and this size needs ZIP64.
  python(`
class Pipe:
    def __init__(self, file): self.file = file
    def write(self, data): return self.file.write(data)
    def flush(self): pass
with open(sys.argv[1], 'wb') as out, zipfile.ZipFile(Pipe(out), 'w', zipfile.ZIP_DEFLATED) as z:
    with z.open('a/ä.txt', 'w', force_zip64=True) as entry: entry.write(b'hello ' * 99)`);
  assert.deepEqual(await contentOf(new Blob([await readFile(file)])), { "a/ä.txt": "hello ".repeat(99) });
});

test("names of old programs are readable", async () => {
  const blob = await changed(await zip({ "M_ller.txt": "x" }), (view, bytes) => {
    for (let at = bytes.indexOf("M_ller"); at >= 0; at = bytes.indexOf("M_ller", at + 1)) view.setUint8(at + 1, 0x81);
    view.setUint16(bytes.indexOf("PK\x01\x02") + 8, 0, true);
  });
  assert.deepEqual(Object.keys(await contentOf(blob)), ["Müller.txt"]);
});

test("files that cannot be read are refused with the reason", async () => {
  const good = await zip(FILES);
  const stored = await zip(FILES, false);
  const field = (/** @type {number} */ offset, /** @type {number} */ value) =>
    changed(good, (view, bytes) => view.setUint16(bytes.indexOf("PK\x01\x02") + offset, value, true));
  const cases = /** @type {[Blob, RegExp][]} */ ([
    [new Blob([]), /empty/],
    [new Blob(["hello"]), /not an exported chat/],
    [new Blob(["Rar!\x1a\x07 and more than this"]), /not a ZIP file. Unpack/],
    [good.slice(0, good.size - 30), /incomplete/],
    [new Blob([good.slice(0, 50), good.slice(60)]), /damaged/],
    [await field(8, 0x801), /password/],
    [await field(10, 14), /browsers cannot read/],
    [await field(16, 7), /damaged/],
    [
      await changed(good, (view) => view.setUint8(30 + view.getUint16(26, true) + view.getUint16(28, true) + 6, 7)),
      /damaged/,
    ],
    [await changed(stored, (view, bytes) => view.setUint8(bytes.indexOf("hello"), 7)), /damaged/],
    [await changed(good, (view) => view.setUint16(view.byteLength - 18, 1, true)), /several parts/],
  ]);
  for (const [blob, reason] of cases) {
    await assert.rejects(
      contentOf(blob),
      (error) => error instanceof ArchiveError && reason.test(error.message),
      String(reason),
    );
  }
});

test("an archive that would fill the memory is refused", async () => {
  const bomb = await zip({ "a.txt": "0".repeat(3_000_000) });
  const claims = (/** @type {number} */ size) =>
    changed(bomb, (view, bytes) => view.setUint32(bytes.indexOf("PK\x01\x02") + 24, size, true));
  await assert.rejects(listZip(await claims(3_000_000_000)), /far more/);
  await assert.rejects(contentOf(await claims(10)), /damaged/);
});

test("a list of files that would fill the memory is refused before it is read", async () => {
  const size = 65 * 1_048_576;
  const end = Buffer.alloc(22);
  end.write("PK\x05\x06");
  end.writeUInt16LE(1, 10);
  end.writeUInt32LE(size, 12);
  await assert.rejects(listZip(new Blob(["PK\x01\x02", new Uint8Array(size - 4), end])), /more than 200,000 files/);
});

test("an archive with too many files is refused", async () => {
  const one = Buffer.from(await (await zip({ a: "" })).arrayBuffer());
  const [directory, end] = [one.indexOf("PK\x01\x02"), one.indexOf("PK\x05\x06")];
  const records = Buffer.concat(Array(200_001).fill(one.subarray(directory, end)));
  // Old programs let the count of 16 bits overflow.
  one.writeUInt16LE(200_001 % 65_536, end + 10);
  one.writeUInt32LE(records.length, end + 12);
  await assert.rejects(
    listZip(new Blob([one.subarray(0, directory), records, one.subarray(end)])),
    /more than 200,000 files/,
  );
});

test("names that would be unsafe on a disk are only names, and folders are left out", async () => {
  const blob = await changed(await zip({ "_chat.txt": "a", "up_.._b.txt": "b", "folder/": "" }), (_, bytes) => {
    bytes.write("/chat.txt", bytes.lastIndexOf("_chat.txt"));
    bytes.write("up\\..\\b.txt", bytes.lastIndexOf("up_.._b.txt"));
  });
  assert.deepEqual(await contentOf(blob), { "/chat.txt": "a", "up/../b.txt": "b" });
});

test("a large file is written in pieces, and a cancelled export ends early", async () => {
  const film = new Blob(Array(64).fill(new Blob([new Uint8Array(1_048_576)])));
  const cancel = new AbortController();
  let written = 0;
  const write = async (/** @type {Uint8Array} */ piece) => {
    written += piece.length;
    if (written > 1_048_576) cancel.abort();
  };
  await assert.rejects(new ZipWriter({ write }, cancel.signal).add("film.mp4", film), { name: "AbortError" });
  assert.ok(written < 8 * 1_048_576, `${written} bytes were written`);
});

test("the errors of a full disk and of a cancelled import stay what they are", async () => {
  const full = new DOMException("the disk is full", "QuotaExceededError");
  await assert.rejects(new ZipWriter({ write: () => Promise.reject(full) }).add("a.txt", new Blob(["a"])), {
    name: full.name,
  });
  const blob = await zip(FILES);
  const [first] = await listZip(blob);
  await assert.rejects(unzip(blob, first, { signal: AbortSignal.abort() }), { name: "AbortError" });
});
