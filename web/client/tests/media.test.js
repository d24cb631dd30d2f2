// Tests of the media part: the format of stored files, uploads that are disturbed, and downloads.

import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { eventually } from "../../tests/support/eventually.js";
import { SealedFile, importKey, paddedLength, storedLength, unseal } from "../media/format.js";
import { hashHere, toHex } from "../media/hash.js";
import { contentOf, openFile } from "../media/open.js";
import { storeFile } from "../media/send.js";
import { Sha256 } from "../media/sha256.js";
import { fileOf, fromBase64url, toBase64url } from "../model/file.js";
import { chatOf, disk, startNode } from "./media-node.js";

/** @import { MediaFile } from "../rookery.js" */

const MIB = 2 ** 20;
const video = (/** @type {number} */ size) => new File([randomBytes(size)], "video.mp4", { type: "video/mp4" });
/** @param {Blob} blob */
const bytesOf = async (blob) => Buffer.from(await blob.arrayBuffer());

test("the hash is SHA-256, however the data is divided", () => {
  for (let length = 0; length < 200; length++) {
    const data = randomBytes(length);
    const hash = new Sha256();
    for (let at = 0; at < length; at += 1 + (length % 71)) hash.update(data.subarray(at, at + 1 + (length % 71)));
    assert.equal(toHex(hash.digest()), createHash("sha256").update(data).digest("hex"), `${length} bytes`);
  }
});

test("the length reveals only a few bits of the size", () => {
  for (const [size, padded] of [
    [0, 1],
    [1, 1],
    [2, 2],
    [9, 10],
    [100, 104],
    [65_537, 67_584],
    [2 ** 40 + 1, 2 ** 40 + 2 ** 34],
  ]) {
    assert.equal(paddedLength(size), padded, `${size}`);
  }
});

test("any part of a stored file can be computed alone", async () => {
  const key = await importKey(toBase64url(randomBytes(32)));
  for (const size of [0, 1, 65_535, 65_536, 65_537, 300_000]) {
    const content = new Blob([randomBytes(size)]);
    const file = new SealedFile(content, key);
    const whole = await file.read(0, file.length);
    assert.equal(whole.length, storedLength(size));
    const from = Math.floor(file.length / 3);
    assert.deepEqual(await file.read(from, file.length - 1), whole.subarray(from, -1));
    assert.deepEqual(Buffer.from(await unseal(key, size, 0, new Uint8Array(whole))), await bytesOf(content));
  }
});

const vectors = new URL("../../../tests/client/media.json", import.meta.url);

test(
  "files have the format of the other clients",
  { skip: !existsSync(vectors) && "no recorded files: `tests/client/media.json` is missing" },
  async () => {
    for (const { key, content, stored, stored_sha256: hash, size, stored_length: length } of JSON.parse(
      readFileSync(vectors, "utf8"),
    )) {
      const plain =
        typeof content === "string" ? Buffer.from(content, "base64") : Buffer.alloc(content.repeat, content.byte);
      const file = new SealedFile(new Blob([plain]), await importKey(key));
      const sealed = await file.read(0, file.length);
      assert.deepEqual([plain.length, file.length], [size, length]);
      assert.equal(toHex(await hashHere(new Blob([plain]), key, () => {})), hash);
      if (stored) assert.deepEqual(Buffer.from(sealed), Buffer.from(stored, "base64"));
      const read = stored ? new Uint8Array(Buffer.from(stored, "base64")) : new Uint8Array(sealed);
      assert.deepEqual(Buffer.from(await unseal(await importKey(key), size, 0, read)), plain);
    }
  },
);

test("a damaged description is no file", () => {
  const file = { key: "k", size: 3, type: "image/webp" };
  assert.deepEqual(fileOf({ kind: "media", body: JSON.stringify({ ...file, w: "1", name: null, other: 1 }) }), file);
  for (const body of ["", "null", "[]", "{", JSON.stringify({ ...file, size: -1 })])
    assert.equal(fileOf({ kind: "media", body }), undefined);
  assert.equal(fileOf({ kind: "text", body: JSON.stringify(file) }), undefined);
});

test("a file arrives as it was, and the nodes cannot read it", async () => {
  const shared = disk();
  const node = await startNode(shared);
  const chat = chatOf(node.url);
  const text = new File(["rookery ".repeat(50_000)], "notes.txt", { type: "text/plain" });
  for (const file of [video(3 * MIB + 5), text, new File([], "empty")]) {
    const info = await storeFile(chat, file);
    assert.equal(info.name, file.name);
    assert.equal(info.pack, file === text ? "gzip" : undefined);
    assert.equal(info.unpacked, file === text ? text.size : undefined);
    const stored = /** @type {Buffer} */ (shared.files.get(info.id ?? ""));
    assert.equal(createHash("sha256").update(stored).digest("hex"), info.sha256);
    assert.ok(!stored.includes("rookery"));
    assert.deepEqual(await bytesOf(await openFile(chat, info)), await bytesOf(file));
  }
  await node.stop();
});

test("an opened file has a type that cannot run, whatever its sender claims", async (t) => {
  const node = await startNode(disk());
  t.after(() => node.stop());
  const chat = chatOf(node.url);
  const info = await storeFile(chat, video(10));
  const typeFor = async (type) => (await openFile(chat, { ...info, type })).type;
  for (const type of [
    ...["image/svg+xml", "image/SVG+xml", "image/x+xml", "video/x+xml", "audio/x+xml", "image/png+xml"],
    ...["text/html", "image/png,text/html", "application/pdf", "audio/mpegurl", "image/unknown", ""],
  ])
    assert.equal(await typeFor(type), "application/octet-stream", type);
  assert.equal(await typeFor("Image/PNG"), "image/png");
  assert.equal(await typeFor("audio/webm ;codecs=opus,text/html"), "audio/webm");
});

test("the same file is not uploaded again", async () => {
  const shared = disk();
  const node = await startNode(shared);
  const chat = chatOf(node.url);
  const file = video(MIB);
  const [first, second] = await Promise.all([storeFile(chat, file), storeFile(chat, file)]);
  assert.deepEqual([second.id, second.key], [first.id, first.key]);
  assert.equal(node.log.filter((line) => line === "POST").length, 2, "one upload, and one longer retention");
  // The cluster has deleted it.
  shared.files.clear();
  shared.uploads.clear();
  const third = await storeFile(chat, file);
  assert.notEqual(third.key, first.key);
  assert.deepEqual(await bytesOf(await openFile(chat, third)), await bytesOf(file));
  await node.stop();
});

test("an upload continues through another node", async () => {
  const shared = disk();
  const second = await startNode(shared);
  let requests = 0;
  const first = await startNode(shared, ({ method }) => {
    if (method === "PATCH" && ++requests === 3) void first.stop();
    return requests >= 3;
  });
  const chat = chatOf(first.url, second.url);
  const file = video(3 * MIB);
  const info = await storeFile(chat, file);
  assert.ok(requests === 3 && second.log.includes("HEAD"));
  assert.ok(!second.log.includes("PATCH 0"), "nothing is sent twice");
  assert.deepEqual(await bytesOf(await openFile(chat, info)), await bytesOf(file));
  await second.stop();
});

test("a cancelled upload is removed", async () => {
  const shared = disk();
  const stop = new AbortController();
  const node = await startNode(shared, ({ method }) => void (method === "PATCH" && stop.abort()));
  await assert.rejects(storeFile(chatOf(node.url), video(MIB), { signal: stop.signal }));
  await eventually(() => !shared.uploads.size);
  await node.stop();
});

test("a download continues where it was broken, and can begin anywhere", async () => {
  const shared = disk();
  let isBroken = false;
  const node = await startNode(shared, (request, response) => {
    if (request.method !== "GET" || request.url === "/v1/media" || isBroken) return;
    isBroken = true;
    response.writeHead(206, { "content-length": 2 * MIB });
    response.write(shared.files.values().next().value?.subarray(0, 700_000), () => response.destroy());
    return true;
  });
  const chat = chatOf(node.url);
  const file = video(2 * MIB);
  const info = await storeFile(chat, file);
  const content = await bytesOf(file);
  assert.deepEqual(await bytesOf(await openFile(chat, info)), content);
  assert.match(node.log.at(-1) ?? "", /^GET bytes=655520-/);
  const parts = [];
  for await (const part of contentOf(chat, info, { from: 1_000_001, to: 1_300_000 })) parts.push(part);
  assert.deepEqual(Buffer.concat(parts), content.subarray(1_000_001, 1_300_000));
  await node.stop();
});

test("unpacking stops at the caller's limit, and at the size that the sender states", async (t) => {
  const node = await startNode(disk());
  t.after(() => node.stop());
  const chat = chatOf(node.url);
  const info = await storeFile(chat, new File([new Uint8Array(MIB)], "disk.img"));
  const unstated = { ...info, unpacked: undefined };
  for (const file of [info, unstated]) {
    await assert.rejects(openFile(chat, file, { sizeMax: MIB - 1 }), { code: "too_large" });
    assert.equal((await openFile(chat, file, { sizeMax: MIB })).size, MIB);
  }
  await assert.rejects(openFile(chat, { ...info, unpacked: MIB - 1 }), { reasonCode: "file_damaged" });
  const both = await Promise.allSettled([openFile(chat, unstated, { sizeMax: MIB / 2 }), openFile(chat, unstated)]);
  assert.deepEqual(
    both.map(({ status }) => status),
    ["rejected", "fulfilled"],
  );
});

test("a changed file is refused", async () => {
  const shared = disk();
  const node = await startNode(shared);
  const chat = chatOf(node.url);
  const info = await storeFile(chat, video(200_000));
  const stored = /** @type {Buffer} */ (shared.files.get(info.id ?? ""));
  stored[150_000] ^= 1;
  await assert.rejects(openFile(chat, info), /damaged/);
  stored[150_000] ^= 1;
  // A file that was cut off at a piece has no last piece.
  await assert.rejects(openFile(chat, { ...info, size: 65_536 }), /damaged/);
  await assert.rejects(openFile(chat, { ...info, key: toBase64url(fromBase64url(info.key).reverse()) }), /damaged/);
  await node.stop();
});
