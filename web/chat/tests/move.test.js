// Tests of the rules for a change of the domain: stale passkeys, and the comparison of two devices.

import assert from "node:assert/strict";
import { test } from "node:test";
import { findStale, needsNewSpare } from "../encryption/passkey-rules.js";
import { isHistory, missingItems, stageOf } from "../recovery/move-rules.js";

const OLD = { domain: "old.example", created_at: 0 };
const NEW = { domain: "new.example", created_at: 100_000 };
const spare = (name, addedAt, kind = "passkey") => ({ name, kind, addedAt });
const stale = (spares, passkeys) => findStale(spares, passkeys, (domain) => domain === NEW.domain);

test("a spare key has the domain of the newest passkey before it", () => {
  assert.deepEqual(stale([spare("a", 90_000), spare("b", 100_100)], [NEW, OLD]), { a: OLD.domain });
  assert.deepEqual(stale([spare("a", 70_000)], [NEW]), {}, "the clocks of nodes differ");
  assert.deepEqual(stale([spare("a", 10_000), spare("b", 10_000, "code")], [NEW]), { a: "" }, "removed passkey");
});

test("a backup needs a new spare key only if stale passkeys have left no working one", () => {
  const needs = (...spares) => needsNewSpare(spares, { a: OLD.domain });
  assert.equal(needs(spare("a")), true);
  assert.equal(needs(spare("a"), { name: "without a record" }), true);
  assert.equal(needs(spare("a"), spare("b", 0, "code")), false);
  assert.equal(needs(), false);
});

test("a new device must have the readable messages, their edits, and the stored files", () => {
  const counts = (row) => isHistory({ mid: "m", kind: "text", body: "", at: 0, ...row }, 5_000);
  assert.ok([{}, { kind: ".edit" }, { ttl_s: 6 }].every(counts));
  assert.ok(![{ kind: "mls" }, { kind: ".move" }, { ttl_s: 5 }, { erased: true }, { change: {} }].some(counts));
  const items = [{ mid: "a" }, { mid: "b" }, { mid: "a", file: "f" }];
  assert.deepEqual(missingItems(items, { mids: new Set("a"), files: new Set() }), items.slice(1));
});

test("the old device may be erased only after a complete answer to its last question", () => {
  const whole = { question: "q", device: "new", origin: "new", messages: 0, files: 0, needsSpare: false };
  const stage = (answers, facts) =>
    stageOf({ question: { id: "q" }, answers, origin: "new", devices: ["new", "other"], hasUnsent: false, ...facts })
      .stage;
  assert.equal(stage([whole]), "complete");
  assert.equal(stage([whole, { ...whole, device: "other", files: 1 }]), "complete");
  assert.equal(stage([whole], { question: undefined }), "unchecked");
  assert.equal(stage([{ ...whole, question: "earlier" }]), "waiting");
  assert.equal(stage([{ ...whole, origin: "old" }]), "waiting");
  assert.equal(stage([whole], { devices: [] }), "waiting");
  assert.equal(stage([{ ...whole, messages: 1 }]), "copying");
  assert.equal(stage([whole, { ...whole, files: 1 }]), "copying");
  assert.equal(stage([{ ...whole, needsSpare: true }]), "needs-spare");
  assert.equal(stage([whole], { hasUnsent: true }), "unsent");
});
