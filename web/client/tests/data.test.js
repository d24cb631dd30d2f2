// Tests of the tables that are held in memory.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Disk, IDBKeyRange } from "../../tests/walk/disk.js";
import { frozenError } from "../storage/freeze.js";
import { memoryStore } from "../rookery.js";
import { Data } from "../storage/data.js";
import { indexedDbStore } from "../storage/indexed-db.js";

test("a message that is written at any moment of a load stays in the outbox", async () => {
  for (let turns = 0; turns < 20; turns++) {
    const data = new Data(memoryStore());
    const loading = data.load();
    for (let turn = 0; turn < turns; turn++) await undefined;
    await Promise.all([loading, data.commit([{ table: "outbox", key: "1", row: { body: "hello" } }])]);
    assert.deepEqual([...data.tables.outbox.keys()], ["1"], `after ${turns} turns`);
  }
});

test("an unsent message that has waited for space keeps its place after a restart", async () => {
  const unsent = (cid) => ({ table: "outbox", key: cid, row: { cid } });
  const data = new Data(memoryStore());
  await data.commit([unsent("b")]);
  data.side = { changes: [unsent("a")] };
  await data.load();
  assert.deepEqual([...data.tables.outbox.keys()], ["a", "b"]);
});

test("a load drops an aborted write that is still in the queue", async () => {
  const store = memoryStore();
  let makeSpace;
  const hasSpace = new Promise((resolve) => (makeSpace = resolve));
  let writes = 0;
  const write = async (rows) => {
    if (++writes === 2) throw new DOMException("full", "QuotaExceededError");
    await hasSpace;
    await store.write(rows);
  };
  const data = new Data({ read: (...given) => store.read(...given), write });
  const draft = (key) => [{ table: "drafts", key, row: "text" }];
  const end = new AbortController();
  const commits = [data.commit(draft("kept")), data.commit(draft("aborted"), end.signal)];
  end.abort();
  await data.load();
  assert.deepEqual([...data.tables.drafts.keys()], ["kept"]);
  makeSpace();
  assert.deepEqual(await Promise.all(commits), [true, false]);
});

test("reads that begin together share a transaction, unless a write lies between them", async (t) => {
  let transactions = 0;
  const tab = { mayWrite: () => true, work: (task) => (transactions++, task) };
  Object.assign(globalThis, { indexedDB: new Disk().indexedDbFor(tab), IDBKeyRange });
  t.after(() => delete globalThis.indexedDB);
  const store = indexedDbStore("test");
  const read = (key) => store.read("drafts", { from: key, to: key });
  const write = (row) => store.write([{ table: "drafts", key: "a", row }]);
  await write("old");
  transactions = 0;
  const results = await Promise.all([read("a"), read("b"), write("new"), read("a"), read("b")]);
  assert.deepEqual(results, [["old"], [], undefined, ["new"], []]);
  assert.equal(transactions, 3);
});

test("a read joins the transaction of the result before it, unless that is inactive, old, or older than a write", async (t) => {
  let [transactions, stored] = [0, "old"];
  /** @type {object | undefined} */
  let active;
  const answer = (result, transaction) => {
    const request = { result };
    setImmediate(() => {
      active = transaction;
      request.onsuccess();
    });
    setImmediate(() => (active = undefined));
    return request;
  };
  // As in a browser, a transaction takes requests only in its first task and in that of a result.
  const transaction = () => {
    let seen;
    const getAll = () => (active === made ? answer([(seen ??= stored)], made) : assert.fail("inactive"));
    const made = {
      objectStore: () => ({ getAll, put: (row) => void (stored = row) }),
      commit: () => setImmediate(() => made.oncomplete()),
    };
    transactions++;
    return (active = made);
  };
  Object.assign(globalThis, { indexedDB: { open: () => answer({ transaction }) }, IDBKeyRange });
  t.after(() => delete globalThis.indexedDB);
  const store = indexedDbStore("test");
  const read = async () => (await store.read("drafts", { from: "a", to: "a" }))[0];

  assert.deepEqual([await read(), await read(), transactions], ["old", "old", 1]);
  const writing = store.write([{ table: "drafts", key: "a", row: "new" }]);
  assert.deepEqual([await read(), transactions], ["new", 3]);
  await writing;
  await new Promise(setImmediate);
  stored = "from another tab";
  assert.deepEqual([await read(), transactions], ["from another tab", 4]);
  for (let count = 0; count < 20; count++) await read();
  assert.equal(transactions, 5);
});

test("a removal that the side store has kept also reaches the database", async () => {
  const store = memoryStore();
  const data = new Data(store, undefined, { side: { keep: () => true, drop() {}, changes: [] } });
  await data.commit([{ table: "drafts", key: "u:bob", row: "secret" }]);
  const { write } = store;
  // A frozen page fails its writes without a warning.
  store.write = () => ((store.write = write), Promise.reject(frozenError()));
  await data.commit([{ table: "drafts", key: "u:bob" }]);
  await data.idle;
  assert.deepEqual(await store.read("drafts", { from: "", to: "~" }), []);
});
