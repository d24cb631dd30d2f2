// Tests of the rules that find names which look alike.

import assert from "node:assert/strict";
import { test } from "node:test";
import { cleanName, Namesakes, peopleIn } from "../ui/namesakes.js";

/** @param {string} known @param {string} name */
const isAmbiguous = (known, name) => new Namesakes([{ user: "ann", name: known }]).isAmbiguous("eve", name);

test("names that look alike need their user names", () => {
  for (const name of [
    "Mum",
    "MUM",
    " Mum.",
    "Mum ❤️",
    "M\u200bum",
    "Murn",
    "Ｍｕｍ",
    "𝐌𝐮𝐦",
    "Múm",
    "Mum\u05c4",
    "Mu\u1dc0m",
    "Mum\u02cc",
    "\u041cum",
    "ᴍᴜᴍ",
    "ꓟꓴꓟ",
  ])
    assert.ok(isAmbiguous("Mum", name), name);
  for (const [known, name] of [
    ["Bill", "BiII"],
    ["Tom", "T0m"],
    ["Max", "\u041c\u0430\u0445"],
    ["Мама", "Mama"],
    ["محمد", "محمد"],
    ["🦜", "🦜"],
    ["Ann", "Mum (@mum)"],
    ["Ann", "\u3164"],
    ["Ann", "B\u0585b"],
  ])
    assert.ok(isAmbiguous(known, name), name);
});

test("different names stay as they are", () => {
  const names = [
    "Ann",
    "Anna",
    "Zoë Müller",
    "Ελένη",
    "Иван Smith",
    "小明Tom",
    "小红",
    "ka@example.org",
    "🦜",
    "🐢",
    "Oʻktam",
  ];
  const namesakes = new Namesakes([...names, ...names].map((name) => ({ user: name, name })));
  for (const name of names) assert.ok(!namesakes.isAmbiguous(name, name), name);
});

test("members of groups count, and a shared first name is not enough", () => {
  const members = [{ user: "berg", name: "Anna Berg" }, { user: "tom" }];
  const namesakes = new Namesakes(peopleIn(["g:1", "u:lund"], (key) => ({ members, name: `Anna ${key}` })));
  assert.ok(!namesakes.isAmbiguous("berg", "Anna Berg"));
  assert.ok(!namesakes.isFirstNameEnough("berg", "Anna Berg"));
  assert.ok(namesakes.isFirstNameEnough("tom", "tom"));
  assert.ok(namesakes.isAmbiguous("eve", "Tom"));
});

test("a name cannot hide its end or reverse its letters", () => {
  assert.equal(cleanName(`Mum${"\u2003\u200b\u3164".repeat(9)}x`), "Mum x");
  assert.equal(cleanName("\u202emuM"), "muM");
  assert.equal(cleanName("Ann 👩‍👧"), "Ann 👩‍👧");
});

test("a nickname needs no user name, and others cannot pass for that person by either name", () => {
  const people = [
    { user: "ann", name: "Ann Lee" },
    { user: "eve", name: "Mum" },
  ];
  const namesakes = new Namesakes(people, [{ user: "ann", name: "Mum" }]);
  assert.equal(namesakes.fullName("ann", "Mum"), "Mum");
  assert.equal(namesakes.fullName("eve", "Mum"), "Mum (@eve)");
  assert.equal(namesakes.fullName("eve", "Ann Lee"), "Ann Lee (@eve)");
});
