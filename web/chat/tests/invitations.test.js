// Tests of the rules for invitation links, and for the user names of invited people.

import assert from "node:assert/strict";
import { test } from "node:test";
import { USER, userNamesFor } from "../account/user-names.js";
import { parseLink } from "../ui/pending-link.js";

test("a link is found in the forms that other apps give it", () => {
  const link = { kind: "invite", secret: "ann.lee.x7", proof: "a-_B" };
  for (const text of [
    "#invite/ann.lee.x7/a-_B",
    "See (https://example.org/chat/#invite/ann.lee.x7/a-_B).",
    "#invite%2Fann.lee.x7%2fa-_B",
  ])
    assert.deepEqual(parseLink(text), link, text);
  assert.deepEqual(parseLink("#reset/ann.x7."), { kind: "reset", secret: "ann.x7", proof: undefined });
  assert.equal(parseLink("#join=x7").secret, "x7");
  for (const text of ["", "#u:invite", "#invite/"]) assert.equal(parseLink(text), undefined, text);
});

test("a name in another script gives a user name in Latin letters", () => {
  for (const [name, user] of [
    ["Ольга Щукина", "olga.shchukina"],
    ["Андрей", "andrey"],
    ["ياسمين نور", "yasmin.nur"],
    ["राहुल शर्मा", "rahul.sharma"],
    ["संजय", "sanjay"],
    ["はっとり　きょうこ", "hattori.kyouko"],
    ["ジョン・ｽﾐｽ", "jon.sumisu"],
  ])
    assert.equal(userNamesFor(name)[0], user);
});

test("each name gives several valid user names", () => {
  assert.equal(userNamesFor(" Mia  Bergström ")[0], "mia.bergstrom");
  for (const name of ["李娜", "山田 2", "🙂", "..."]) assert.match(userNamesFor(name)[0], /^user\d{3}$/);
  for (const name of ["ß".repeat(60), "O’Neil", "محمد"]) {
    const users = userNamesFor(name);
    assert.ok(new Set(users).size >= 3);
    for (const user of users) assert.match(user, new RegExp(`^${USER}$`));
  }
});
