// Tests of mentions: the input shows names, and messages have user names.

import assert from "node:assert/strict";
import { test } from "node:test";
import { withNames, withUserNames } from "../messages/mention-names.js";

const members = [
  { user: "ann-1", name: "Ann (Mum)" },
  { user: "bob", name: "Bob Ray" },
  { user: "eve", name: "bob can" },
  { user: "tom", name: "Tom" },
  { user: "tom-2", name: "tom" },
];

test("names become user names, and return", () => {
  const typed = "@Ann (Mum), @Bob Ray. `@Bob Ray` mail@Bob Ray @Bob Rays";
  const sent = "@ann-1, @bob. `@Bob Ray` mail@Bob Ray @Bob Rays";
  assert.equal(withUserNames(members, typed), sent);
  assert.equal(withNames(members, "@ann-1, hello"), "@Ann (Mum), hello");
});

test("no name takes the mention of another member", () => {
  assert.equal(withUserNames(members, "@bob can you come, @tom?"), "@bob can you come, @tom?");
  assert.equal(withNames(members, "@eve @tom-2"), "@eve @tom-2");
});
