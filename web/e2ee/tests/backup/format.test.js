// Tests of the backup's format, without a cluster.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { memoryStore, openChat } from "../../../client/rookery.js";
import { Data } from "../../../client/storage/data.js";
import { chatOf, disk, startNode } from "../../../client/tests/media-node.js";
import { FileCheck } from "../../backup/file-check.js";
import { checkHead, openRoot, unwrapKey } from "../../backup/head.js";
import { Inventory } from "../../backup/inventory.js";
import { selectAttachments } from "../../backup/layout.js";
import { entryOf, lineOf, rowOf } from "../../backup/lines.js";
import { LocalRows } from "../../backup/local-rows.js";
import { Reader } from "../../backup/reader.js";
import { Records } from "../../backup/records.js";
import { RemoteFiles } from "../../backup/remote-files.js";
import { createKeys, nextEntry, sign } from "../../device-chain.js";
import { seedOf } from "../../recovery/spare-code.js";
import { deriveSpare } from "../../recovery/spare-key.js";
import { Vault } from "../../vault.js";

const load = async (name) =>
  JSON.parse(await readFile(new URL(`../../../../tests/e2ee/${name}.json`, import.meta.url), "utf8"));
const recorded = await load("backup");
const spare = await deriveSpare(recorded.user, await seedOf(recorded.code));

test("the recorded backup gives its messages and contacts, without erased and deleted ones", (t) =>
  checkRecording(t, recorded));

test("a backup that the Rust client has continued is readable", async (t) =>
  checkRecording(t, await load("backup-from-rust")));

async function checkRecording(t, recorded) {
  const stored = Object.entries(recorded.files).map(([id, bytes]) => [id, Buffer.from(bytes, "base64")]);
  const node = await startNode({ ...disk(), files: new Map(stored) });
  t.after(node.stop);
  const chat = openChat({ url: node.url, signedOut: true });
  chat.data = new Data(memoryStore(), chat);
  await chat.data.commit([{ table: "self", key: "position", row: { n: 9, epoch: "e1" } }]);
  const vault = new Vault(memoryStore());
  const inventory = new Inventory(vault);
  const rows = new LocalRows(chat, vault, inventory, t.signal);
  const records = new Records({ vault, device: recorded, directory: { clock: Date } }, inventory);
  const reader = new Reader({ inventory, rows, records, files: new RemoteFiles(chatOf(node.url), t.signal) }, () => {});

  const head = await checkHead(recorded.head, recorded);
  const { root } = await openRoot(head, [await unwrapKey(head, spare)]);
  assert.deepEqual(await reader.read([...root.recent, ...(await reader.loadIndex(root)).segments], true), []);

  const all = (table) => chat.data.store.read(table, { from: "", to: "\uffff" });
  const lines = [...(await all("messages")), ...(await all("notes"))].map((row) => lineOf(row, rows.log));
  lines.sort((a, b) => a.n - b.n);
  assert.deepEqual(JSON.parse(JSON.stringify(lines)), recorded.messages);
  const { chain, compared } = await vault.get("chains", "ann");
  assert.deepEqual([chain, compared], [recorded.contacts[0].chain, true]);
}

test("a head is refused if any line is changed, or if the chain lacks its signer", async () => {
  const lines = recorded.head.trimEnd().split("\n");
  for (const [i, line] of lines.entries()) {
    const changed = `${lines.with(i, `${line}1`).join("\n")}\n`;
    await assert.rejects(checkHead(changed, recorded), { reasonCode: /^backup_(damaged|foreign)$/ }, line);
  }
  const keys = await createKeys();
  const invented = [await sign(await nextEntry("bob", [], { add: "phone", key: keys.publicKey }), "phone", keys)];
  await assert.rejects(checkHead(recorded.head, { user: "bob", chain: invented }), { reasonCode: "backup_foreign" });
});

test("key and root open only in their own head", async () => {
  const head = await checkHead(recorded.head, recorded);
  const moved = { ...head, context: head.context.replace("n 2", "n 3") };
  assert.equal(await unwrapKey(moved, spare), undefined);
  assert.equal(await openRoot(moved, [await unwrapKey(head, spare)]), undefined);
});

test("texts come first, then the newest files, and a huge file last", () => {
  const files = [20, 20, 20, 20, 60].map((size, at) => ({ id: `${at}`, bytes: size * 1_000, at }));
  const select = (size, count = 99) =>
    [...selectAttachments(files, [{ size }], { bytes_max: 100_000, files_max: count })].map(({ at }) => at);
  assert.deepEqual(select(1), [3, 2, 1, 0]);
  assert.deepEqual(select(50_000), [3, 2]);
  assert.deepEqual(select(200_000), []);
  assert.deepEqual(select(1, 5), [3]);
});

const filesOf = (from, count, bytes, at) =>
  Array.from({ length: count }, (_, i) => ({ id: `${from}${i}`, from, bytes, at: at + i }));
const idsOf = (files, from) => [...files].flatMap(({ id }) => (id.startsWith(from) ? id : [])).sort();
const LIMITS = { bytes_max: 1e6, files_max: 100 };

test("no sender takes another one's share of the bytes or of the number of files", () => {
  for (const ann of [filesOf("ann", 4, 100_000, 0), filesOf("ann", 1, 400_000, 0), filesOf("ann", 40, 10, 0)]) {
    // Eve also forwards Ann's files, before her own ones.
    const forwarded = ann.map((file) => ({ ...file, from: "eve", at: 50 }));
    for (const eve of [filesOf("eve", 15, 66_000, 100), filesOf("eve", 500, 17, 100)]) {
      const selected = selectAttachments([...eve, ...forwarded, ...ann], [], LIMITS);
      assert.deepEqual(idsOf(selected, "ann"), idsOf(ann, "ann"));
    }
  }
});

test("files that the nodes lack get only the space that is left", async () => {
  const ann = filesOf("ann", 9, 100_000, 0);
  const asked = [];
  const nodes = { has: async ({ id }) => asked.push(id) && id.startsWith("ann") };
  const check = new FileCheck();
  await check.select(ann, [], LIMITS, nodes);
  assert.deepEqual(asked, [], "nothing is asked while all files fit");
  const selected = await check.select([...ann, ...filesOf("eve", 15, 66_000, 100)], [], LIMITS, nodes);
  assert.deepEqual(idsOf(selected, "ann"), idsOf(ann, "ann"));
  assert.equal(new Set(asked).size, asked.length);
});

test("the nodes confirm only a file that has the stated length", async (t) => {
  const [id, bytes] = ["b".repeat(32), 17];
  const shared = disk();
  shared.files.set(id, Buffer.alloc(bytes));
  const node = await startNode(shared);
  t.after(() => node.stop());
  const files = new RemoteFiles(chatOf(node.url), new AbortController().signal);
  assert.equal(await files.has({ id, bytes }), true);
  assert.equal(await files.has({ id, bytes: bytes + 1 }), false);
  assert.equal(await files.has({ id: "a".repeat(32), bytes }), false);
});

test("a sender's wrong file id reaches no list", () => {
  const fileIn = (id) => {
    const body = JSON.stringify({ id, key: "k", size: 1, type: "a/b" });
    return entryOf({ ...recorded.messages[0], kind: "media", body }, { era: 0 }).file;
  };
  assert.deepEqual(fileIn("a".repeat(32)), { id: "a".repeat(32), bytes: 17 });
  assert.equal(fileIn("a 1\nlist b"), undefined);
});

test("the numbers of another log get an era of their own", () => {
  const eraOf = (epoch) => rowOf({ ...recorded.messages[0], epoch }, { epoch: "e3", era: 1 }).era;
  assert.equal(eraOf("e3"), 1);
  assert.equal(new Set([0, 1, eraOf("e1"), eraOf("e2")]).size, 4);
});
