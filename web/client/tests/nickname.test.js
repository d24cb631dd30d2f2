// Tests of the rules for nicknames.

import assert from "node:assert/strict";
import { test } from "node:test";
import { readNickname, replacesNickname } from "../model/nickname.js";

const read = (name) => readNickname({ user: "bob", name, at: 1 })?.name;

test("a nickname is one line of up to 64 characters, and an invisible one is a removal", () => {
  assert.equal(read(" <b>Mum</b>\n\t👩‍👧 "), "<b>Mum</b> 👩‍👧");
  assert.equal(read("😀".repeat(65)), "😀".repeat(64));
  assert.deepEqual([" ", "\u200b", "\u3164 \u2800", "\u202e"].map(read), ["", "", "", ""]);
  assert.equal(read(7), undefined);
});

test("of two changes at the same time, the same one wins on each device", () => {
  const [mum, removal] = ["Mum", ""].map((name) => ({ user: "bob", name, at: 1 }));
  assert.deepEqual([replacesNickname(mum, removal), replacesNickname(removal, mum)], [true, false]);
  assert.equal(replacesNickname({ ...removal, at: 2 }, mum), true);
});
