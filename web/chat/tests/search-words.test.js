// Tests that the chat compares names as the nodes do.

import assert from "node:assert/strict";
import test from "node:test";
import { hasWords, searchWords } from "../people/search-words.js";

const finds = (title, text) => hasWords({ user: "u1", title }, searchWords(text));

test("case, accents and the order of words do not matter", () => {
  for (const [title, text] of [
    ["Zoë Müller", "ULL zoe"],
    ["Zoe Muller", " Mu\u0308ller,\tZoë "],
    ["Zoë Müller", "@U1"],
    ["Łukasz Strauß", "STRAUSS lukasz"],
    ["İpek Işık", "ipek isik"],
    ["Οδυσσέας", "ΟΔΥΣ"],
    ["O’Brien", "o'bri"],
    ["Ｋｅｎ 山田", "ken 田"],
    ["مُحَمَّد", "\u200fمحمد"],
  ]) {
    assert.ok(finds(title, text), text);
  }
});

test("each word must occur", () => {
  assert.ok(!finds("Zoë Müller", "zoe meier"));
  assert.ok(!finds("सीता", "सोता"));
  assert.ok(!finds("Ann", ".*"));
});
