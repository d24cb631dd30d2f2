// Tests of the rules for messages that a device cannot read: who asks, who gets an answer, and which answer counts.

import assert from "node:assert/strict";
import { test } from "node:test";
import { timeText } from "../../client/encryption-port.js";
import {
  dueAt,
  isAccepted,
  isFor,
  isRecent,
  isRecordedFor,
  isWanted,
  questionBody,
  questionsOf,
  readAnswer,
  readQuestion,
  shortAnswers,
  turnOf,
} from "../earlier-messages/rules.js";

const HOUR = 3_600_000;
const NOW = 1_800_000_000_000;

/** @param {string} mid @param {Partial<import("../earlier-messages/rules.js").Wanted>} [more] @returns {import("../earlier-messages/rules.js").Wanted} */
const wanted = (mid, more) => ({ mid, conv: "u:bob", from: "bob", since: NOW, tries: 0, at: 0, ...more });

/** @param {Partial<import("../content-copies.js").ContentRow>} [more] */
const content = (more) => ({ kind: "text", body: "the lake at seven", stream: "ann>bob", ...more });

test("questions and answers have the form that all clients know", () => {
  assert.deepEqual(readQuestion('{"mids": ["01KDVDNA3V1HEAD8X4A1JH69RE"]}'), { mids: ["01KDVDNA3V1HEAD8X4A1JH69RE"] });
  assert.deepEqual(readQuestion('{"all": true}'), { all: true });
  assert.deepEqual(readAnswer('{"messages": [{"mid": "01KDVDNA3V1HEAD8X4A1JH69RE", "kind": "text", "body": "hi"}]}'), {
    file: undefined,
    messages: [{ mid: "01KDVDNA3V1HEAD8X4A1JH69RE", kind: "text", body: "hi" }],
  });
  const file = { id: "0123", key: "a2V5", size: 5, type: "application/jsonl" };
  assert.deepEqual(readAnswer(JSON.stringify({ file })), { file, messages: [] });
  for (const wrong of [
    "{}",
    '{"mids": []}',
    '{"mids": [1]}',
    '{"all": 1}',
    "null",
    JSON.stringify({ mids: Array(101).fill("a") }),
  ]) {
    assert.throws(() => readQuestion(wrong), /damaged/);
  }
  assert.throws(() => readAnswer("{}"), /damaged/);
  // The rest of an answer counts.
  const messages = [
    { mid: "a", kind: "text", body: "hi" },
    { mid: "b", kind: 7 },
    null,
    { mid: "c", kind: ".missing", body: '{"all":true}' },
  ];
  assert.deepEqual(readAnswer(JSON.stringify({ messages })).messages, [{ mid: "a", kind: "text", body: "hi" }]);
});

test("a device asks for messages and reactions, but not for what the encryption itself sends", () => {
  assert.ok(isWanted({ kind: "mls", body: "AAEC" }));
  assert.ok(isWanted({ kind: ".mls", body: "AAEC", reply_to: "a" }));
  assert.ok(isWanted({ kind: ".mls", body: "AAEC", ttl_s: 86_400 }));
  assert.ok(!isWanted({ kind: ".mls", body: "AAEC" }));
  assert.ok(!isWanted({ kind: ".mls", body: "AAEC AAED", reply_to: "a" }));
  assert.ok(!isWanted({ kind: "text", body: "hi" }));
});

test("a device asks with longer and longer pauses, and the sender of each message", () => {
  const given = { now: NOW, hasOthers: true };
  const rows = [
    wanted("a"),
    wanted("b", { conv: "g:club" }),
    wanted("c", { from: "ann" }),
    wanted("d", { tries: 4, at: NOW - 2 * HOUR }),
    wanted("e", { tries: 3, at: NOW - HOUR / 2 }),
    wanted("f", { tries: 2, at: NOW - HOUR / 6 }),
    wanted("g", { tries: 1, at: NOW - 60_000 }),
  ];
  assert.deepEqual(questionsOf(rows, "ann", given), {
    questions: [
      { conv: "u:bob", mids: ["a", "f", "g"] },
      { conv: "g:club", mids: ["b"] },
      { conv: "u:ann", mids: ["c"] },
    ],
    next: NOW + HOUR / 2,
  });
  assert.deepEqual(questionsOf([wanted("c", { from: "ann" })], "ann", { ...given, hasOthers: false }).questions, []);
  // Another device of the user may have everything.
  assert.deepEqual(questionsOf(rows.slice(0, 1), "ann", { ...given, allSince: NOW }), {
    questions: [],
    next: NOW + 60_000,
  });
  const many = Array.from({ length: 250 }, (_, i) => wanted(`${i}`));
  assert.deepEqual(
    questionsOf(many, "ann", given).questions.map(({ mids }) => mids.length),
    [100, 100, 50],
  );
});

test("after its first questions, a device asks when it has heard from the author, and once a month", () => {
  const pause = (tries, isHeard) => (dueAt(wanted("a", { tries, at: NOW, isHeard }), NOW) - NOW) / HOUR;
  assert.deepEqual(
    [4, 5, 6, 9, 5_000].map((tries) => pause(tries, true)),
    [1, 2, 4, 24, 24],
  );
  assert.equal(pause(4, false), 30 * 24);
  assert.equal(dueAt(wanted("a", { tries: 4, at: NOW + 9 * HOUR }), NOW), 0, "the clock was set back");
});

test("a question names the places that its conversation does not tell", () => {
  const rows = [wanted("a"), wanted("b", { conv: "g:club" }), wanted("c", { target: "a" })];
  const places = { a: {}, b: { conv: "g:club" }, c: { target: "a" } };
  assert.deepEqual(readQuestion(questionBody("u:bob", rows)), { mids: ["a", "b", "c"], places });
  assert.equal(questionBody("u:bob", rows.slice(0, 1)), '{"mids":["a"]}');
  assert.deepEqual(readQuestion('{"mids":["a"],"places":{"a":{"conv":"u:eve","target":1}}}').places, { a: {} });
});

test("the recorded chain gets a message of any age, and an accepted one those of 30 days", () => {
  const record = { conv: "g:club", readers: { bob: "4c0e", cy: "" } };
  const gets = (from, days, asker, conv = "g:club") =>
    isRecordedFor({ from, ...asker }, { conv, audience: ["9f31", NOW - days * 24 * HOUR] }, record, NOW);
  assert.ok(gets("bob", 700, { isSameChain: true }));
  assert.ok(gets("bob", 29, { isAgreed: true }));
  assert.ok(!gets("bob", 31, { isAgreed: true }));
  assert.ok(!gets("bob", 1, {}));
  assert.ok(!gets("bob", 1, { isFirstChain: true }));
  assert.deepEqual([gets("cy", 29, { isFirstChain: true }), gets("cy", 31, { isFirstChain: true })], [true, false]);
  assert.ok(!gets("cy", 1, {}));
  assert.ok(gets("cy", 1, { isAgreed: true }));
  for (const stranger of ["eve", "constructor"]) assert.ok(!gets(stranger, 1, { isAgreed: true }));
  assert.ok(!gets("bob", 1, { isSameChain: true }, "g:other"));
  assert.ok(!gets("bob", 1, { isSameChain: true, isWriter: true }));
});

test("strangers get nothing, and others only what the user has sent to them", () => {
  const toBob = { from: "bob", conv: /** @type {const} */ ("u:bob") };
  assert.ok(isFor(toBob, "ann", content(), NOW));
  assert.ok(!isFor({ from: "eve", conv: "u:eve" }, "ann", content(), NOW));
  assert.ok(!isFor({ from: "eve", conv: "u:bob" }, "ann", content(), NOW));
  assert.ok(!isFor(toBob, "ann", content({ stream: "bob>ann" }), NOW));
  assert.ok(!isFor(toBob, "ann", content({ stream: "g:club", users: ["ann", "eve"] }), NOW));
  assert.ok(!isFor(toBob, "ann", content({ until: NOW }), NOW));
  assert.ok(!isFor(toBob, "ann", content({ kind: ".earlier" }), NOW));
  // Devices of the same user share everything.
  assert.ok(isFor({ from: "ann", conv: "u:ann" }, "ann", content({ stream: "bob>ann" }), NOW));
});

test("a new member of a group gets no message from before", () => {
  const message = content({ stream: "g:club", users: ["ann", "bob"] });
  assert.ok(isFor({ from: "bob", conv: "g:club" }, "ann", message, NOW));
  assert.ok(!isFor({ from: "eve", conv: "g:club" }, "ann", message, NOW));
  assert.ok(!isFor({ from: "bob", conv: "g:other" }, "ann", message, NOW));
  // Without members, it is a message of somebody else.
  assert.ok(!isFor({ from: "bob", conv: "g:club" }, "ann", content({ stream: "g:club" }), NOW));
});

test("a sender who has left the group is asked directly, and answers", () => {
  const isApart = (/** @type {string} */ _, /** @type {string} */ user) => user === "bob";
  const rows = [wanted("a", { conv: "g:club" }), wanted("b", { conv: "g:club", from: "dan" })];
  assert.deepEqual(questionsOf(rows, "ann", { now: NOW, hasOthers: false, isApart }).questions, [
    { conv: "u:bob", mids: ["a"] },
    { conv: "g:club", mids: ["b"] },
  ]);
  assert.ok(isFor({ from: "ann", conv: "u:ann" }, "bob", content({ stream: "g:club", users: ["ann", "bob"] }), NOW));
});

test("a foreign message in an answer is ignored", () => {
  assert.ok(isAccepted("bob", "ann", "bob"));
  assert.ok(isAccepted("ann", "ann", "bob"));
  assert.ok(!isAccepted("eve", "ann", "bob"));
});

test("the devices of a user answer one after another", () => {
  const devices = ["phone", "laptop", "tablet"];
  assert.deepEqual(
    devices.map((device) => turnOf(devices, device)),
    [3_000, 0, 6_000],
  );
  assert.equal(turnOf(devices, "phone", "laptop"), 0);
});

test("without files, an answer consists of several messages, the newest first", () => {
  const messages = Array.from({ length: 5_000 }, (_, i) => ({
    mid: `${i}`.padStart(6, "0"),
    kind: "text",
    body: `"${i}"${"x".repeat(100)}`,
  }));
  const answers = shortAnswers(messages.map((message) => JSON.stringify(message)).join("\n"));
  assert.equal(answers.length, 20);
  const found = answers.flatMap((body) => readAnswer(body).messages);
  assert.ok(found.length > 2_000);
  assert.deepEqual(found, messages.reverse().slice(0, found.length));
});

test("an own message of an ended chain is recent by its id, not by its copy", () => {
  const now = Date.UTC(2027, 0);
  const sent = (days) => ({ formerKeys: true, mid: timeText(now - days * 86_400_000).padEnd(26, "0") });
  assert.deepEqual([isRecent(sent(29), now), isRecent(sent(31), now)], [true, false]);
});
