// Tests of the store in a file. Each `reopened` store reads a copy of the file, as a new program would.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { appendFile, copyFile, mkdtemp, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileStore } from "../node.js";

const folder = await mkdtemp(join(tmpdir(), "rookery-store-"));
after(() => rm(folder, { recursive: true }));

let count = 0;
const newPath = () => join(folder, `store-${count++}`);
const all = (store) => store.read("t", { from: "", to: "\uffff" });
const put = (store, key, row) => store.write([{ table: "t", key, row }]);

async function reopened(path, change = async () => {}) {
  const copy = newPath();
  await copyFile(path, copy);
  await change(copy);
  return { store: fileStore(copy), path: copy };
}

test("rows last in the order of their keys, and removed ones leave the file at the next start", async () => {
  const path = join(newPath(), "new folder", "keys");
  const store = fileStore(path);
  const row = { text: "two\nlines \u2028 \ud83d" };
  await Promise.all([put(store, ["a", "2"], row), put(store, ["a", "1"], null), put(store, "b", "used key")]);
  await put(store, "b");
  const again = await reopened(path);
  for (const each of [store, again.store]) assert.deepEqual(await all(each), [null, row]);
  assert.deepEqual(await again.store.read("t", { from: ["a"], to: ["a", "9"], newestFirst: true, limit: 1 }), [row]);
  assert.doesNotMatch(await readFile(again.path, "utf8"), /used key/);
  assert.equal((await stat(path)).mode & 0o077, 0);
  await store.erase();
  assert.deepEqual([await all(store), await all((await reopened(path)).store)], [[], []]);
});

test("a write that a crash has torn at any byte is there whole or not at all", async () => {
  const path = newPath();
  const store = fileStore(path);
  await put(store, "a", 1);
  const { size } = await stat(path);
  await store.write(["a", "b"].map((key) => ({ table: "t", key, row: "ü" })));
  const bytes = await readFile(path);
  for (let end = size; end <= bytes.length; end++) {
    const torn = await reopened(path, (copy) => writeFile(copy, bytes.subarray(0, end)));
    await put(torn.store, "c", 3);
    assert.deepEqual(await all((await reopened(torn.path)).store), end < bytes.length ? [1, 3] : ["ü", "ü", 3]);
  }
});

test("a damaged or foreign file is refused, and stays as it is", async () => {
  const path = newPath();
  await put(fileStore(path), "a", 1);
  const damaged = await reopened(path, (copy) => appendFile(copy, '\0\0\0\n[["t","b",2]]\n'));
  await assert.rejects(all(damaged.store), /is damaged at byte \d+/);
  const foreign = await reopened(path, (copy) => writeFile(copy, "my notes"));
  await assert.rejects(put(foreign.store, "a", 1), /is no store/);
  assert.equal(await readFile(foreign.path, "utf8"), "my notes");
});

test("the file does not grow with replaced rows", async () => {
  const path = newPath();
  const store = fileStore(path);
  for (let turn = 0; turn < 60; turn++) await put(store, "a", `${turn}`.repeat(100_000));
  assert.deepEqual(await all(store), ["59".repeat(100_000)]);
  assert.ok((await stat(path)).size < 2_000_000);
});

test("the lock of a running program holds, and that of an ended one does not", async () => {
  const path = newPath();
  await writeFile(`${path}.lock`, `${process.ppid}\n`);
  await assert.rejects(all(fileStore(path)), /uses this store/);
  await writeFile(`${path}.lock`, `${spawnSync(process.execPath, ["--version"]).pid}\n`);
  assert.deepEqual(await all(fileStore(path)), []);
});
