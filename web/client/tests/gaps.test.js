// Tests of gaps and expired ranges in the stored messages, without a node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { readErasures } from "../messages/erasures.js";
import { MessageStore } from "../messages/store.js";
import { stateOf } from "../model/projection.js";
import { includes, union, without } from "../model/ranges.js";
import { memoryStore } from "../rookery.js";
import { beginEra } from "../sources/eras.js";
import { storeEvents } from "../sources/event-log.js";
import { UNBROKEN_LOG, applyCoverage, coverageOf, holeChanges, locateHoles } from "../sources/holes.js";
import { Data } from "../storage/data.js";
import { GapLines } from "../views/gap-lines.js";

const conv = "u:bob";

/** Returns a device at the position 100. */
async function device() {
  const data = new Data(memoryStore());
  await data.commit([{ table: "self", key: "position", row: { n: 100, epoch: "e" } }]);
  const messages = new MessageStore(data, { user: "ann" });
  const { signal } = new AbortController();
  const locate = (call) => locateHoles({ data, messages, call, requests: { find: async () => [] } }, signal);
  const miss = async (after, upTo, call, isStart) => {
    await data.commit(holeChanges(data, { after, upTo, era: 0, isStart }));
    await locate(call);
  };
  /** Begins the epoch "f", whose log has dropped all up to 100. `fork`: number up to which it equals the old one. */
  const renew = async (fork, conversations = []) => {
    await beginEra({ data, messages }, { n: 100, epoch: "f", head: 100 }, signal);
    await locate(async () => ({ epoch: "f", since: 0, conversations, forks: fork && [{ epoch: "e", n: fork }] }));
  };
  return { data, messages, miss, renew, gaps: (of = conv, era = 0) => messages.summary(of).gaps?.[era] ?? [] };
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

test("gaps and coverages of an earlier epoch count up to its fork", async () => {
  for (const [fork, left, lacking] of [
    [100, [], [[10, 50]]],
    [30, [[30, 50]], [[10, 30]]],
    [undefined, [[10, 50]], [[10, 50]]],
  ]) {
    const { data, messages, miss, renew, gaps } = await device();
    await miss(10, 60, trimmed(50));
    await renew(fork);
    assert.deepEqual(coverageOf(messages, data).lacking, { [conv]: lacking });
    await applyCoverage(messages, data, { epoch: "f", range: [0, 100], lacking: {} });
    assert.deepEqual(gaps(), left);
    await applyCoverage(messages, data, { epoch: "e", range: [0, 100], lacking: {} });
    assert.deepEqual(gaps(), []);
  }
});

test("the dropped history that a new device had not loaded is a gap after a renewal, until it is covered", async () => {
  const { data, messages, renew, gaps } = await device();
  const marks = { received: 0, readUpTo: 0, delivered: 0, read: 0 };
  await messages.ingest([{ type: "listed", conv, marks, start: { at: 5, unread: 0, completeFrom: 91 } }]);
  await renew(30, [{ conv, n: 40 }]);
  assert.deepEqual(gaps(conv, 1), [[0, 40]]);
  await applyCoverage(messages, data, { epoch: "e", range: [0, 100], lacking: {} });
  assert.deepEqual(gaps(conv, 1), [[30, 40]]);
});

test("a new log that begins after the position of the device counts as missed events", async () => {
  for (const [n, log] of [
    [100, "unbroken"],
    [101, undefined],
  ]) {
    const { data, messages } = await device();
    await data.commit([{ table: "self", key: UNBROKEN_LOG, row: "unbroken" }]);
    await beginEra({ data, messages }, { n, epoch: "f", head: n }, new AbortController().signal);
    assert.equal(data.tables.self.get(UNBROKEN_LOG), log);
  }
});

test("a hole that is still open at a renewal gets its gaps afterwards", async () => {
  const { miss, renew, gaps } = await device();
  await assert.rejects(miss(10, 60, () => Promise.reject({ retry: true })));
  await renew(100, [{ conv, n: 50 }]);
  assert.deepEqual(gaps(conv, 1), [[10, 50]]);
});

test("a gap line stands between the messages from before a renewal, up to its fork", async () => {
  const { data, renew } = await device();
  await renew(60);
  const linesAt = (era, upTo) => {
    const entries = [20, 50, 90].map((n) => ({ row: { era, n, at: n } }));
    const summary = { conv, gaps: { 1: [[0, upTo]] } };
    const all = new GapLines().addTo([1, 2, 3], { entries, isAtStart: true }, summary, { starred: [] }, () => 0, data);
    return all.findIndex(({ change }) => change);
  };
  // The era -1 is from before the start of this device.
  assert.deepEqual([linesAt(0, 40), linesAt(-1, 40), linesAt(0, 70)], [1, 1, 3]);
});

test("a cleared chat shows no gap from before a renewal", async () => {
  const { messages, renew } = await device();
  const clear = (epoch, n) =>
    messages.ingest([{ type: "deletion", deletion: { conv, epoch, n, at: 5, seq: 0, remove: false } }]);
  const cleared = () => [0, 1].map((era) => messages.deletions.clearedUpTo(conv, era));
  await clear("e", 70);
  await renew(60);
  assert.deepEqual(cleared(), [70, 60]);
  await clear("f", 100);
  assert.deepEqual(cleared(), [Infinity, 100]);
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

/** Returns an answer in which only erasures or group changes were dropped. */
const changed =
  (...changes) =>
  async () => ({ since: 0, conversations: [], changes });

async function storeText({ messages }) {
  const row = { conv, mid: "01KDVDNA00T3Y8Q5ZC7R2M9XWB", from: "bob", n: 5, seq: 1, at: 5, kind: "text", body: "Hi" };
  await messages.ingest([{ type: "copy", row }]);
}

test("a missed change is a gap, except in a conversation that it cannot affect", async () => {
  const laptop = await device();
  await storeText(laptop);
  const changes = [{ conv }, { conv: "g:joined", title: "Club" }, { conv: "u:deleted" }, { conv: "g:left" }];
  await laptop.miss(10, 60, changed(...changes.map((each) => ({ ...each, n: 20 }))));
  assert.deepEqual(
    changes.map((each) => laptop.gaps(each.conv)),
    [[[10, 20]], [[10, 20]], [], []],
  );
});

test("a new device closes no gap of a change from before its start, and has it only with older messages", async () => {
  const [laptop, phone, tablet] = [await device(), await device(), await device()];
  await storeText(laptop);
  await laptop.miss(10, 60, changed({ conv, n: 20 }));
  for (const each of [phone, tablet]) await each.miss(0, 60, changed({ conv, n: 20 }), true);
  await applyCoverage(laptop.messages, laptop.data, coverageOf(phone.messages, phone.data));
  assert.deepEqual([laptop.gaps(), phone.gaps()], [[[10, 20]], []]);

  await Promise.all([phone, tablet].map(storeText));
  await applyCoverage(phone.messages, phone.data, coverageOf(laptop.messages, laptop.data));
  await applyCoverage(tablet.messages, tablet.data, { epoch: "e", range: [0, 30], lacking: {} });
  assert.deepEqual([phone.gaps(), tablet.gaps()], [[[10, 20]], []]);
  assert.deepEqual(coverageOf(tablet.messages, tablet.data).lacking, {});
});

test("the erasure of a missing message is passed on only if the device can lack a visible one", async () => {
  const { data, messages, miss } = await device();
  const host = { data, messages, user: "ann", unseal: async () => {}, requests: { find: async () => [] } };
  const options = { signal: new AbortController().signal, more: () => [] };
  const erase = (mid, of = conv) => storeEvents(host, [{ ev: "erased", n: 101, d: { conv: of, mid } }], options);
  await erase("story");
  await data.commit(holeChanges(data, { after: 10, upTo: 60, era: 0 }));
  await erase("in a hole");
  await miss(10, 60, trimmed(50));
  await erase("in a gap");
  await erase("story", "u:carl");
  const passed = [];
  for await (const page of readErasures(data)) passed.push(...page.map(({ mid }) => mid));
  assert.deepEqual(passed, ["in a gap", "in a hole"]);
});

test("check marks leave out an expired range", async () => {
  const { messages } = await device();
  const d = { conv: "g:club", delivered: 9, read: 9, expired: [{ from: 3, to: 4 }] };
  await messages.ingest([{ type: "event", frame: { ev: "receipt", n: 101, d } }]);
  const context = { ...messages.summary(d.conv), me: "ann" };
  const states = [2, 3, 4, 5].map((seq) => stateOf({ conv: d.conv, from: "ann", seq }, context));
  assert.deepEqual(states, ["read", "sent", "sent", "read"]);
});

test("a conversation is listed if the device has missed the very first events, but not if they came before it", async () => {
  for (const isStart of [false, true]) {
    const { messages, miss } = await device();
    await miss(0, 60, trimmed(50), isStart);
    assert.equal(!!messages.summary(conv).at, !isStart);
  }
});
