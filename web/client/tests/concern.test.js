// Tests of the messages that concern the user: the rule, and what the store remembers about them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { concerns } from "../model/concern.js";
import { timeText } from "../model/row.js";

const conv = "g:lake";
const rowOf = (n, more) => {
  const at = n * 1_000;
  return { conv, mid: timeText(at).padEnd(26, "0"), n, seq: n, at, from: "bob", kind: "text", body: `${n}`, ...more };
};
const mention = { client: { mentions: ["ann"] } };
const own = rowOf(1, { from: "ann" });
const reply = { reply_to: own.mid };

test("a mention and a reply in a group concern the user, and no silent message does", () => {
  const judge = (more, answered) => concerns(rowOf(2, more), "ann", answered);
  assert.ok(judge(mention));
  assert.ok(judge(reply, own));
  assert.ok(judge({ ...reply, kind: "mls" }, own));
  assert.ok(!judge(reply));
  assert.ok(!judge(reply, rowOf(1)));
  assert.ok(!judge(reply, { ...own, client: { import: { from: "Cem" } } }));
  assert.ok(!judge({ ...reply, conv: "u:bob" }, own));
  assert.ok(!judge({ ...reply, ...mention, from: "ann" }, own));
  for (const kind of [".reaction", ".edit", ".vote", ".mls"]) assert.ok(!judge({ ...reply, ...mention, kind }, own));
});
