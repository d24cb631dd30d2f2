// Tests of the outbox's rules: stages, order, and stalled uploads.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { keepsItsPlace, waitsForFiles } from "../outbox/order.js";
import { Queues } from "../outbox/queues.js";
import { advance, isUnsent, stageOf } from "../outbox/stages.js";
import { StallWatch } from "../outbox/stall-watch.js";

const TEXT = Object.freeze({ conv: "u:bob", cid: "c", at: 1, kind: "text", body: "hi" });
const fileOf = (file) => Object.freeze({ ...TEXT, kind: "media", body: JSON.stringify(file), progress: 0 });

const ROWS = {
  uploading: fileOf({ size: 1 }),
  waiting: { ...TEXT, sealed: null },
  "maybe-sent": { ...TEXT, sealed: { kind: "mls", body: "x" } },
  accepted: { ...TEXT, mid: "m" },
  refused: { ...TEXT, refusal: { code: "forbidden" } },
  report: { conv: "u:bob", cid: "read u:bob", read: 3 },
};
const EVENTS = [
  { is: "progress", part: 0.5 },
  { is: "described", body: "{}" },
  { is: "uploaded", isProven: true },
  { is: "timer", ttl_s: 5 },
  { is: "ready", sealed: { kind: "mls", body: "y" } },
  { is: "reviewed" },
  { is: "accepted", mid: "n", seq: 1, at: 2, era: 0 },
  { is: "refused", fault: { code: "gone" } },
  { is: "retried", cid: "d", at: 3, isProven: true },
];

test("a row moves only forward, except when it is sent again", () => {
  const moves = Object.entries(ROWS).flatMap(([stage, row]) => {
    assert.equal(stageOf(row), stage);
    const next = EVENTS.map((event) => [event.is, stageOf(advance(Object.freeze(row), event))]);
    return next.flatMap(([event, to]) => (to === stage ? [] : `${stage}, ${event}: ${to}`));
  });
  assert.deepEqual(moves, [
    "uploading, uploaded: waiting",
    "uploading, refused: refused",
    "waiting, ready: maybe-sent",
    "waiting, accepted: accepted",
    "waiting, refused: refused",
    "maybe-sent, accepted: accepted",
    "maybe-sent, refused: refused",
    "refused, retried: waiting",
  ]);
});

test("a row that may have been sent never becomes unsent under its cid", () => {
  // The first row is that of an earlier release.
  for (const row of [TEXT, ROWS["maybe-sent"], ROWS.accepted])
    for (const first of EVENTS)
      for (const second of EVENTS) {
        const next = advance(advance(row, first), second);
        assert.equal(isUnsent(next), false, JSON.stringify([row, first.is, second.is]));
      }
});

test("a consent counts only for the question that was asked, and a second attempt gives none", () => {
  const asked = { ...fileOf({ consents: [] }), refusal: { code: "forbidden", reasonCode: "has_cut_part" } };
  const consents = (confirmed) =>
    JSON.parse(advance(asked, { is: "retried", cid: "d", at: 3, confirmed }).body).consents;
  assert.deepEqual([consents(true), consents(undefined)], [["has_cut_part"], []]);
});

test("texts wait for a file of up to 5 MB, and for a larger one while it may still shrink", () => {
  const files = [{ size: 5e6 }, { size: 9e6, prepare: {} }, { size: 9e6, id: "forwarded" }];
  assert.deepEqual(files.map(fileOf).map(keepsItsPlace), [true, true, true]);
  const large = [{ size: 5e6 + 1 }, { size: 9e6, compress: {}, result: {} }];
  assert.deepEqual(large.map(fileOf).map(keepsItsPlace), [false, false]);
  const kinds = ["text", "media", "call", ".reaction", ".mls"];
  assert.deepEqual(
    kinds.filter((kind) => waitsForFiles({ ...TEXT, kind })),
    ["text", "media"],
  );
});

test("an upload is stalled after 30 seconds without progress, but only beside a socket that answers", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  const pass = (ms) => turn(t.mock.timers.tick(ms));
  let ping = () => Promise.reject(new Error("offline"));
  const watch = new StallWatch(
    () => ping(),
    () => {},
  );
  watch.watch(["a", "b"]);
  await pass(30_000);
  assert.equal(watch.isStalled("a"), false);
  ping = async () => {};
  await pass(29_000);
  watch.advanced("b");
  await pass(29_000);
  assert.equal(watch.isStalled("a"), false);
  await pass(1_000);
  assert.equal(watch.isStalled("a"), true);
});

test("a pass keeps the order of writing, and leaves out only the messages behind a waiting one", () => {
  const rows = [TEXT, TEXT, { ...TEXT, conv: "u:ann" }, TEXT, ROWS.uploading, { ...TEXT, conv: "u:ann" }, ROWS.report];
  const queues = new Queues(rows.map((row, i) => ({ ...row, cid: `${i}` })));
  const pass = (waiting) => {
    const blocked = new Set();
    let visited = "";
    for (const cid of queues.inOrder(blocked)) {
      visited += cid;
      if (cid === waiting) blocked.add(TEXT.conv);
    }
    return visited;
  };
  assert.deepEqual([pass(), pass("0"), pass("1")], ["0123456", "02456", "012456"]);
  queues.delete("0");
  assert.equal(pass("1"), "12456");
  assert.ok(!queues.has({ ...TEXT, cid: "4" }), "an uploaded file belongs in the queue of its conversation");
});
