// Tests of the tables that are held in memory.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Data } from "../data.js";
import { memoryStore } from "../rookery.js";

test("a message that is written while a tab loads its tables stays in the outbox", async () => {
  const data = new Data(memoryStore());
  await Promise.all([data.load(), data.commit([{ table: "outbox", key: "1", row: { body: "hello" } }])]);
  assert.deepEqual([...data.tables.outbox.keys()], ["1"]);
});

test("an unsent message that has waited for space keeps its place after a restart", async () => {
  const unsent = (cid) => ({ table: "outbox", key: cid, row: { cid } });
  const data = new Data(memoryStore());
  await data.commit([unsent("b")]);
  data.side = { changes: [unsent("a")] };
  await data.load();
  assert.deepEqual([...data.tables.outbox.keys()], ["a", "b"]);
});
