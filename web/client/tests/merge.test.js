// Tests of the merge of two forms of one message.

import assert from "node:assert/strict";
import { test } from "node:test";
import { merge } from "../messages/merge.js";

const header = { conv: "u:bob", mid: "M", at: 5, from: "bob" };
const CONTENTS = [
  { kind: "mls", body: "" },
  { kind: "text", body: "hi", client: { unencrypted: true } },
  { kind: "text", body: "hi" },
  { erased: true },
];
const NUMBERS = [
  { era: 0, seq: 4 },
  { era: 0, n: 9, seq: 4 },
  { era: 1, n: 2, seq: 1 },
];
const FORMS = [
  ...CONTENTS.flatMap((content) => NUMBERS.map((numbers) => ({ ...header, ...content, ...numbers }))),
  { ...header, ...CONTENTS[2], ...NUMBERS[1], cid: "c", key: "k" },
  { ...header, erased: true, n: 0, seq: 4 },
  { ...header, kind: "text", body: "shared", n: 0, seq: 4, client: { shared_by: "eve" } },
];

const mergeAll = (...forms) => JSON.parse(JSON.stringify(forms.reduce(merge, undefined)));

test("the result depends neither on the order of the forms nor on their repetition", () => {
  for (const [a, b, c] of FORMS.flatMap((a) => FORMS.flatMap((b) => FORMS.map((c) => [a, b, c])))) {
    const expected = mergeAll(a, b, c);
    for (const order of [
      [b, a, c],
      [c, b, a],
      [a, c, b],
      [a, b, c, a, b],
    ])
      assert.deepEqual(mergeAll(...order), expected);
  }
});

test("the highest content gets the numbers of the newest era", () => {
  const [unreadable, , readable, erased] = CONTENTS.map((content) => ({ ...header, ...content }));
  const [, old, repeated] = NUMBERS;
  assert.deepEqual(mergeAll({ ...readable, ...old }, { ...unreadable, ...repeated }), { ...readable, ...repeated });
  assert.deepEqual(mergeAll({ ...erased, ...old }, { ...readable, ...repeated }), { ...erased, ...repeated });
});

test("no node replaces a stored text or erases a timer, and no admin replaces a message", () => {
  const stored = { ...header, ...CONTENTS[2], ...NUMBERS[1] };
  const timer = { ...stored, kind: ".timer" };
  assert.deepEqual(mergeAll(stored, { ...stored, body: "forged" }), stored);
  assert.deepEqual(mergeAll(stored, FORMS.at(-1)), stored);
  assert.deepEqual(mergeAll(timer, { ...header, ...NUMBERS[1], erased: true }), timer);
});
