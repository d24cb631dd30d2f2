// Tests of the rules of stories.

import assert from "node:assert/strict";
import { test } from "node:test";
import { endOf } from "../stories/inbox.js";
import { audienceOf, cidsOf, COLOURS, contentOf, isDark, ownOf, peopleOf, receivers } from "../stories/rules.js";

const HOUR = 3_600_000;
const NOW = 1_800_000_000_000;

/** @param {string} from @param {number} age In hours. @param {object} [more] @returns {import("../stories/inbox.js").Story} */
const story = (from, age, more) => ({
  mid: `${from}${age}`,
  conv: `u:${from}`,
  from,
  at: NOW - age * HOUR,
  body: "Hello",
  ttl_s: 86_400,
  ...more,
});

test("a story reaches the chosen contacts only", () => {
  const contacts = ["ann", "bob", "cem"];
  assert.deepEqual(receivers(contacts, { mode: "all", users: ["bob"] }), contacts);
  assert.deepEqual(receivers(contacts, { mode: "except", users: ["bob"] }), ["ann", "cem"]);
  assert.deepEqual(receivers(contacts, { mode: "only", users: ["bob", "eve"] }), ["bob"], "eve is no contact any more");
  assert.deepEqual(receivers(contacts, { mode: "only", users: [] }), []);
});

test("a stored choice of contacts that is damaged is read as far as possible", () => {
  assert.deepEqual(audienceOf({ mode: "only", users: ["ann", 7] }), { mode: "only", users: ["ann"] });
  assert.deepEqual(audienceOf({ mode: "only" }), { mode: "only", users: [] });
  for (const value of [undefined, null, "only", { mode: "some" }])
    assert.deepEqual(audienceOf(value), { mode: "all", users: [] });
});

test("a story ends a day after it was sent, whatever its sender has wished", () => {
  assert.equal(endOf(story("ann", 0)), NOW + 24 * HOUR);
  assert.equal(endOf(story("ann", 0, { ttl_s: 60 })), NOW + 60_000);
  assert.equal(endOf(story("ann", 0, { ttl_s: 2_592_000 })), NOW + 24 * HOUR);
  assert.deepEqual(
    peopleOf([story("ann", 24), story("bob", 23.9)], { me: "me", now: NOW }).map(({ user }) => user),
    ["bob"],
  );
  assert.deepEqual(ownOf([story("me", 24)], { me: "me", now: NOW }), []);
});

test("people with unseen stories come first, and muted people last", () => {
  const seen = { seen: { me: NOW } };
  const people = peopleOf(
    [
      story("ann", 1, seen),
      story("bob", 5),
      story("cem", 2, seen),
      story("cem", 9),
      story("dee", 3),
      story("eve", 0),
      story("me", 0),
    ],
    { me: "me", now: NOW, isMuted: (user) => user === "eve" },
  );
  assert.deepEqual(
    people.map(({ user, isUnseen }) => [user, isUnseen]),
    [
      ["cem", true],
      ["dee", true],
      ["bob", true],
      ["ann", false],
      ["eve", true],
    ],
  );
  assert.deepEqual(
    people[0]?.stories.map(({ mid }) => mid),
    ["cem9", "cem2"],
    "the oldest story of a person comes first",
  );
});

test("the messages to all contacts are one own story", () => {
  const copies = ["abc", "abd"].flatMap((id, age) =>
    [...cidsOf(id, ["ann", "bob"])].map(([conv, cid]) => story("me", age, { mid: cid, conv, cid })),
  );
  const groups = ownOf([...copies, story("me", 5, { mid: "other" })], { me: "me", now: NOW });
  assert.deepEqual(
    groups.map((group) => group.map(({ mid }) => mid)),
    [["other"], ["abd-story-0", "abd-story-1"], ["abc-story-0", "abc-story-1"]],
  );
});

test("a story is a file or a text, and its text can be read on its background", () => {
  assert.ok(COLOURS.every(isDark));
  assert.deepEqual(contentOf({ body: "Hello", client: { colour: "#7450b8" } }), { text: "Hello", colour: "#7450b8" });
  for (const colour of ["#ffff00", "red", 7, "url(x)", undefined])
    assert.equal(contentOf({ body: "Hello", client: { colour } }).file, undefined);
  assert.deepEqual(contentOf({ body: "{}", client: { colour: "#ffff00" } }), { text: "{}", colour: COLOURS[0] });
  const file = { key: "k", type: "image/webp", size: 7 };
  assert.deepEqual(contentOf({ body: JSON.stringify(file) }), { file });
});
