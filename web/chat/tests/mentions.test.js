// Tests of mentions: the input shows names, and messages have user names.

import assert from "node:assert/strict";
import { test } from "node:test";
import { withNames, withUserNames } from "../messages/mention-names.js";
import { searchMention } from "../messages/mention-search.js";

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

test("suggestions continue over spaces and hyphens while a member matches", () => {
  const club = [
    { user: "u-1", name: "Jane Doe" },
    { user: "u-2", name: "Jane Roe", nickname: "Coach" },
    { user: "u-3", name: "Anna-María Berg" },
    { user: "u-4", name: "Anna" },
    { user: "bob", name: "Bob Ray" },
    { user: "u-6", name: "山田太郎" },
  ];
  const expected = {
    "hi @jane": "u-1 u-2",
    "@jane ": "u-1 u-2",
    "@jane d": "u-1",
    "@jane is": "",
    "@jane\nd": "",
    "@roe c": "",
    "@coa": "u-2",
    "@maria": "u-3",
    "@anna m": "u-3",
    "@anna-maria b": "u-3",
    "@u-3": "u-3",
    "＠太郎": "u-6",
    "@ jane": "",
    "mail@jane": "",
    // Enter after a finished mention sends the message.
    "@Jane Doe ": "",
    "@Anna ": "",
    "@bob ": "",
  };
  for (const [typed, users] of Object.entries(expected)) {
    const { found } = searchMention(club, typed);
    assert.equal(found.map(({ user }) => user).join(" "), users, typed);
  }
  assert.equal(searchMention(club, "@bob and @jane d").start, 9);
});
