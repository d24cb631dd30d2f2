// Tests of the messages that concern the user: the rule, and what the store remembers about them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { AnsweredAuthors } from "../conversations/answered-authors.js";
import { concerns } from "../model/concern.js";
import { contentFieldsIn, outboxFieldsOf } from "../model/content-fields.js";
import { project } from "../model/projection.js";
import { timeText } from "../model/row.js";
import { isMentioned, totalOf } from "../model/summary.js";
import { isUnseen } from "../model/unread.js";
import { storedMessages } from "./stored-messages.js";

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

/** Returns a store with some rows, and functions for the user's actions. */
async function storeWith(...rows) {
  const stored = storedMessages();
  const { data, messages } = stored;
  await stored.receive(...rows);
  return {
    ...stored,
    async unseen() {
      const summary = messages.summary(conv);
      const pages = await data.store.read("unread", { from: "", to: "~" });
      const unseen = pages.flatMap(({ entries }) => entries).filter((entry) => isUnseen(entry, summary, data.era));
      assert.deepEqual([totalOf(summary, "unseen"), await messages.firstUnseen(conv)], [unseen.length, unseen[0]?.mid]);
      return unseen.map(({ seq }) => seq);
    },
    read: (seq) => messages.ingest([{ type: "read", conv, seq }]),
    see: (...seqs) => messages.ingest([{ type: "seen", conv, mids: seqs.map((seq) => rowOf(seq).mid) }]),
  };
}

test("a reply marks the chat, whether it is stored before or after the answered message", async () => {
  const others = [rowOf(2), rowOf(3, { reply_to: rowOf(2).mid }), rowOf(4, { ...reply, kind: ".reaction" })];
  const answer = rowOf(5, reply);
  for (const pages of [[[own, ...others, answer]], [[answer, ...others, own]], [[answer], others, [own]]]) {
    const { messages, unseen } = await storeWith();
    for (const rows of pages) await messages.ingest([{ type: "page", conv, rows }]);
    assert.deepEqual(await unseen(), [5]);
    assert.ok(isMentioned(messages.summary(conv)));
    assert.ok(!(await messages.unknownAnswered(conv)).includes(own.mid));
  }
});

test("nodes are asked once for the author of an answered message that is not stored", async () => {
  const { messages, unseen } = await storeWith(rowOf(3, reply), rowOf(4, reply), rowOf(5, { reply_to: rowOf(2).mid }));
  const asked = [];
  const find = async (mid) => (asked.push(mid), mid === own.mid ? own : undefined);
  const authors = new AnsweredAuthors({ messages, history: { find }, user: "ann" });
  await Promise.all([authors.load(conv), authors.load(conv)]);
  await authors.load(conv);
  assert.deepEqual(
    [asked.sort(), await unseen()],
    [
      [own.mid, rowOf(2).mid],
      [3, 4],
    ],
  );
});

test("messages that the user has passed stay unseen until they are seen or gone", async () => {
  const rows = [own, rowOf(2, reply), ...[3, 4, 5, 6, 7].map((n) => rowOf(n, mention)), rowOf(8)];
  const { messages, event, unseen, read, see } = await storeWith(...rows);
  await see(3, 8);
  await read(8);
  await event("read", { conv, seq: 8 }, 9);
  await messages.ingest([{ type: "page", conv, rows }]);
  assert.deepEqual(await unseen(), [2, 4, 5, 6, 7]);
  assert.ok(!isMentioned(messages.summary(conv)));
  await see(4);
  await event("erased", { conv, mid: rows[4].mid }, 10);
  await messages.ingest([{ type: "deletion", deletion: { conv, mid: rows[5].mid } }]);
  assert.deepEqual(await unseen(), [2, 7]);
  await messages.ingest([{ type: "era", conv, at: 0, stateAt: 0 }]);
  assert.deepEqual(await unseen(), [2, 7]);
  await messages.ingest([{ type: "seen", conv }]);
  assert.equal(messages.summary(conv).unreadPages, undefined);
});

test("messages that were read on another device are seen", async () => {
  const { event, unseen } = await storeWith(rowOf(1, mention), rowOf(2, mention));
  await event("read", { conv, seq: 1 }, 3);
  assert.deepEqual(await unseen(), [2]);
});

test("an edit replaces the mentions of a text if it has a list, and marks no chat", async () => {
  const text = rowOf(1, { client: { mentions: ["cem"], album: "a" } });
  const edit = (n, more) => rowOf(n, { kind: ".edit", reply_to: text.mid, ...more });
  const mentionsAfter = (...edits) => project(text, edits, { me: "ann", starred: [] }).mentions;
  assert.deepEqual(mentionsAfter(edit(2)), ["cem"]);
  assert.deepEqual(mentionsAfter(edit(2, mention), edit(3)), ["ann"]);
  assert.deepEqual(mentionsAfter(edit(2, { client: { mentions: [] } })), []);
  assert.deepEqual(mentionsAfter(edit(2, { ...mention, from: "eve" })), ["cem"]);
  const { messages, unseen } = await storeWith(text, edit(2, mention));
  assert.deepEqual([messages.summary(conv).last.client, await unseen()], [{ mentions: ["ann"], album: "a" }, []]);
});

test("the quote of a private reply has only a group and an id, and outlasts an edit", () => {
  const quote = { conv, mid: own.mid };
  const text = rowOf(2, { conv: "u:bob", quote: { ...quote, body: "invented" } });
  const edit = rowOf(3, { kind: ".edit", reply_to: text.mid, quote: { conv, mid: text.mid } });
  assert.deepEqual(project(text, [edit], { me: "ann", starred: [] }).quote, quote);
  for (const bad of ["text", { conv }, { ...quote, conv: "u:cem" }, { ...quote, mid: [own.mid] }])
    assert.deepEqual(contentFieldsIn({ quote: bad }), {});
});

test("the outbox has a quote only in a field that released tabs keep from the nodes", () => {
  const quote = { conv, mid: own.mid };
  for (const fields of [{ quote }, { preview: { url: "https://a.example/", title: "A" }, quote }]) {
    assert.deepEqual(Object.keys(outboxFieldsOf(fields)), ["preview"]);
    assert.deepEqual(contentFieldsIn(outboxFieldsOf(fields)), fields);
  }
});
