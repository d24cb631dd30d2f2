// Tests of gaps and expired ranges in the stored messages, without a node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { MessageStore } from "../messages/store.js";
import { stateOf } from "../model/projection.js";
import { includes, union, without } from "../model/ranges.js";
import { memoryStore } from "../rookery.js";
import { applyCoverage, coverageOf, holeChanges, locateHoles } from "../sources/holes.js";
import { Data } from "../storage/data.js";

const conv = "u:bob";

/** Returns a device at the position 100. */
async function device() {
  const data = new Data(memoryStore());
  await data.commit([{ table: "self", key: "position", row: { n: 100, epoch: "e" } }]);
  const messages = new MessageStore(data, { user: "ann" });
  const miss = async (after, upTo, call) => {
    await data.commit(holeChanges(data, { after, upTo, era: 0 }));
    await locateHoles({ data, messages, call, requests: { find: async () => [] } }, new AbortController().signal);
  };
  return { data, messages, miss, gaps: (of = conv) => messages.summary(of).gaps?.[0] ?? [] };
}

const trimmed = (n) => async () => ({ since: 0, conversations: [{ conv, n }] });

test("ranges behave like sets, and a long union is never too narrow", () => {
  const all = [0, 2, 3, 5].flatMap((a) => [1, 3, 6].map((b) => [a, b]));
  for (const [a, b, c] of all.flatMap((one) => all.flatMap((two) => all.map((three) => [one, two, three]))))
    for (let n = 0; n < 8; n++)
      assert.equal(includes(without(union([a, b]), [c]), n), includes([a, b], n) && !includes([c], n));
  const many = Array.from({ length: 200 }, (_, i) => [2 * i, 2 * i + 1]);
  assert.equal(union(many).length, 64);
  assert.ok(many.every(([, n]) => includes(union(many), n)));
});

test("a gap keeps only the part that the other device lacks, too", async () => {
  const [laptop, phone] = [await device(), await device()];
  await laptop.miss(10, 60, trimmed(50));
  await phone.miss(5, 30, trimmed(20));
  assert.ok(laptop.messages.summary(conv).at, "the conversation is in the list");
  const coverage = coverageOf(phone.messages, phone.data);
  await applyCoverage(laptop.messages, laptop.data, { ...coverage, epoch: "other" });
  assert.deepEqual(laptop.gaps(), [[10, 50]]);
  await applyCoverage(laptop.messages, laptop.data, coverage);
  assert.deepEqual(laptop.gaps(), [[10, 20]]);
});

test("a hole outlasts a failure, and without a record each conversation has a gap", async () => {
  const { data, messages, miss, gaps } = await device();
  const marks = { received: 0, readUpTo: 0, delivered: 0, read: 0 };
  await messages.ingest([{ type: "listed", conv, marks, start: { at: 5, unread: 0 } }]);
  await assert.rejects(miss(10, 60, () => Promise.reject({ retry: true })));
  assert.equal(coverageOf(messages, data), undefined);
  await miss(60, 70, () => Promise.reject({ code: "not_found" }));
  assert.deepEqual(gaps(), [[10, 70]]);
});

test("on a new device, only the dropped part of the history becomes a gap", async () => {
  const { data, messages, gaps } = await device();
  const marks = { received: 0, readUpTo: 0, delivered: 0, read: 0 };
  await messages.ingest([{ type: "listed", conv, marks, start: { at: 5, unread: 0, completeFrom: 91 } }]);
  await messages.ingest([{ type: "page", conv, rows: [], from: 61, to: 91 }]);
  assert.deepEqual([gaps(), coverageOf(messages, data).lacking], [[], { [conv]: [[0, 60]] }]);
  await messages.ingest([{ type: "page", conv, rows: [], from: 0, to: 61, trimmed: 40 }]);
  assert.deepEqual(gaps(), [[0, 40]]);
});

test("check marks leave out an expired range", async () => {
  const { messages } = await device();
  const d = { conv: "g:club", delivered: 9, read: 9, expired: [{ from: 3, to: 4 }] };
  await messages.ingest([{ type: "event", frame: { ev: "receipt", n: 101, d } }]);
  const context = { ...messages.summary(d.conv), me: "ann" };
  const states = [2, 3, 4, 5].map((seq) => stateOf({ conv: d.conv, from: "ann", seq }, context));
  assert.deepEqual(states, ["read", "sent", "sent", "read"]);
});
