// Tests of the cases in which the encryption refuses to repeat an edit. `web/tests/trust/repetitions.test.js` has whole repetitions.

import assert from "node:assert/strict";
import { test } from "node:test";
import { sealRepetition } from "../repeated-edits.js";

const CLEAR = { kind: ".edit", body: "pay to 2222", reply_to: "M2" };
const chainWith = (/** @type {string} */ key) => ({ chain: [key], all: new Map([[key, "phone"]]) });

/** Repeats an edit that was encrypted for the key `old` of Bob. @param {object} [given] @param {object} [edit] */
function repeat(given = {}, edit = { audience: ["old", 0] }) {
  /** @type {any} */
  const { conv = "u:bob", chain = chainWith("old"), loaded = chain, sealedFor = "old", ...parts } = given;
  const get = async (/** @type {string} */ table, /** @type {string} */ key) =>
    table === "audiences" ? { conv, readers: { bob: key } } : { audience: [sealedFor, 1] };
  return sealRepetition(
    {
      vault: { get, write: async () => {} },
      directory: { devices: async () => chain, known: async () => loaded },
      close: async () => ({ kind: ".mls", body: "sealed" }),
      isClear: async () => false,
      isBehind: async () => false,
      ...parts,
    },
    { conv: "u:bob", cid: "mls-1", edits: [/** @type {any} */ ({ ...CLEAR, ...edit })] },
  );
}

test("an edit is encrypted again only for its recorded conversation and chain", async () => {
  assert.deepEqual(await repeat(), { kind: ".mls", body: "sealed" });
  for (const given of [
    { conv: "u:eve" },
    { chain: { ...chainWith("old"), isFork: true } },
    { chain: { ...chainWith("old"), withheldUpTo: "M3" } },
    { loaded: chainWith("new"), sealedFor: "new" },
    { sealedFor: "new" },
  ])
    assert.equal(await repeat(given), undefined, JSON.stringify(given));
});

test("clear text is repeated only as clear text", async () => {
  assert.equal(await repeat({}, {}), undefined);
  assert.deepEqual(await repeat({ isClear: async () => true }, {}), CLEAR);
});

test("a device that may have missed a later edit waits", async () => {
  assert.equal(await repeat({ isBehind: async () => true }), "later");
});
