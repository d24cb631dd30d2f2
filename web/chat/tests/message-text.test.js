// Tests of the texts of messages.

import assert from "node:assert/strict";
import { test } from "node:test";
import { changeText } from "../messages/change-text.js";
import { isFewEmoji, partsOf, preview, withoutMarks } from "../messages/message-text.js";

/** @param {string} body @param {string[]} mentions */
const special = (body, ...mentions) =>
  partsOf(body, mentions)
    .filter(({ link, user }) => link || user)
    .map(({ text }) => text);

test("a link ends before the punctuation of its sentence", () => {
  assert.deepEqual(special("See https://example.org/a, or http://b.example."), [
    "https://example.org/a",
    "http://b.example",
  ]);
  assert.deepEqual(special("(https://example.org) `https://example.org`"), [
    "https://example.org",
    "https://example.org",
  ]);
});

test("a link keeps a closing bracket that it has opened", () => {
  const link = "https://en.wikipedia.org/wiki/Rook_(bird)";
  assert.deepEqual(special(`(${link})`), [link]);
});

test("only web addresses become links", () => {
  assert.deepEqual(special("javascript:alert(1) data:text/html,x ftp://example.org https:// http://[x"), []);
});

test("only mentioned users are marked", () => {
  assert.deepEqual(special("@ann and @bob, write to ann@ann.", "ann"), ["@ann"]);
  assert.deepEqual(special("Ask @dr.kim. Or @dr.kim.", "dr.kim"), ["@dr.kim", "@dr.kim"]);
});

test("the parts of a text are the whole text", () => {
  const body = "@ann: https://example.org/(a) is\nnew, @bob.";
  assert.equal(
    partsOf(body, ["ann", "bob"])
      .map(({ text }) => text)
      .join(""),
    body,
  );
});

test("marks need a partner at the other end of the words", () => {
  /** @type {[string, string][]} */
  const texts = [
    ["*bold* and _italic, ~all~_ of `*it*`", "bold and italic, all of *it*"],
    ["(*now*), *a*b* 2 * 3 * 4 snake_case_name ** *", "(now), a*b 2 * 3 * 4 snake_case_name ** *"],
    ["*one\ntwo* ```\n*x*\n```", "*one\ntwo* \n*x*\n"],
  ];
  for (const [text, plain] of texts) assert.equal(withoutMarks(text, []), plain);
  const unchanged = ["¯\\_(ツ)_/¯", "__init__", "https://example.org/_a_/b", "@_bob_"];
  for (const text of unchanged) assert.equal(withoutMarks(text, ["_bob_"]), text);
});

test("up to three emoji are shown large", () => {
  for (const large of ["❤️", "👍🏽", "👨‍👩‍👧‍👦 🇩🇪", "😂😂😂"]) assert.ok(isFewEmoji(large), large);
  for (const normal of ["", "1", "ok 👍", "😂😂😂😂", "#"]) assert.ok(!isFewEmoji(normal), normal);
});

test("a change of a group is told from the point of view of the user", () => {
  const nameOf = (/** @type {string} */ user) => user.toUpperCase();
  /** @type {import("../../client/rookery.js").Events["group"]} */
  const added = { change: "added", by: "ann", users: ["bob", "me"], conv: "g:1", seq: 1, at: 0, title: "" };
  assert.equal(changeText(added, nameOf, "me"), "ANN added BOB and you");
  assert.equal(changeText({ ...added, by: "bob", users: ["bob"] }, nameOf, "me"), "BOB joined by the group link");
});

test("a message for other devices shows nothing of its encrypted body", () => {
  const message = /** @type {any} */ ({ kind: "mls", body: "AAEC", mentions: [] });
  assert.equal(preview(message, String, "ann"), "Not readable on this device");
  assert.equal(preview({ ...message, erased: true }, String, "ann"), "Message deleted");
});
