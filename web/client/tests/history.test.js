// Tests of long conversations on a new device, with the pages of a simulated node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { History } from "../sources/history.js";
import { Data } from "../storage/data.js";
import { Talk } from "../conversations/talk.js";
import { storedMessages } from "./stored-messages.js";

const conv = "u:bob";
const midOf = (n, time = n) => `${time}`.padStart(10, "0") + `${n}`.padStart(16, "0");
const numbers = (length) => Array.from({ length }, (_, index) => index + 1);

/** Returns a conversation whose messages only the node has. It answers a limited number of `requests`. */
function talkOf(count, unread = 0, requests = 100, timeOf = (n) => n) {
  const log = numbers(count).map((n) => ({
    conv,
    mid: midOf(n, timeOf(n)),
    n,
    seq: n,
    at: timeOf(n),
    from: "bob",
    kind: "text",
    body: `${n}`,
  }));
  const call = async (_route, { mid, before = Infinity, after, limit }) => {
    if (mid) return log.find((row) => row.mid === mid);
    if (limit > 200 || requests-- <= 0) throw new Error("refused");
    const all = log.filter(({ n }) => n < before && n > (after ?? 0));
    const messages = after ? all.slice(0, limit) : all.slice(-limit);
    return { messages, more: all.length > limit, next: messages.at(after ? -1 : 0)?.n };
  };
  const { data, messages } = storedMessages();
  const { tables } = data;
  tables.talks.set(conv, { ...messages.summary(conv), unread, received: count, readUpTo: count - unread });
  const chat = { user: "ann", data, messages, tables, call, link: { value: { state: "live" } } };
  const history = new History({ ...chat, unseal: (rows) => rows, requests: { find: async () => [] } });
  return new Talk({ ...chat, history }, conv);
}

async function open(talk) {
  talk.messages.subscribe(() => {});
  await talk.view.loading;
}

for (const unread of [10, 176, 300, 3_000]) {
  test(`a conversation with ${unread} unread messages opens at the first one`, async () => {
    const talk = talkOf(unread + 100, unread);
    const firsts = new Set();
    talk.firstUnread.subscribe((first) => first && firsts.add(first.body));
    await open(talk);
    assert.deepEqual([...firsts], ["101"]);
  });
}

test("a conversation opens at its first unread message, even if many erased ones follow it", async () => {
  const talk = talkOf(400, 300);
  const { history, messages } = talk.chat;
  for (const before of [401, 201]) await history.fetch(conv, { before, limit: 200 });
  await messages.ingest(
    numbers(400).flatMap((n) => (n > 100 && n !== 102 ? { type: "erasure", conv, mid: midOf(n) } : [])),
  );
  await open(talk);
  assert.equal(talk.firstUnread.value.body, "102");
});

test("the loaded part of the unread messages is shown when the connection ends", async () => {
  const talk = talkOf(600, 500, 1);
  await open(talk);
  assert.equal(talk.messages.value.length, 200);
});

test("the gaps after jumps close from their newer ends", async () => {
  const talk = talkOf(600);
  await open(talk);
  for (const n of [20, 300, 360]) await talk.around(await talk.find(midOf(n)));
  const afterGap = () => talk.messages.value.findLast((_, index, all) => all[index - 1]?.gapAfter);
  for (let step = 0; step < 20 && afterGap(); step++) await talk.around(afterGap());
  assert.equal(afterGap(), undefined);
  assert.deepEqual(
    talk.messages.value.map(({ body }) => Number(body)),
    numbers(600),
  );
});

for (const perMillisecond of [7, 40, 130]) {
  test(`a gap closes without a hole if ${perMillisecond} messages have one time`, async () => {
    const timeOf = (n) => Math.ceil(n / perMillisecond);
    for (let target = 30; target < 80; target += 3) {
      const talk = talkOf(300, 0, 100, timeOf);
      await open(talk);
      await talk.around(await talk.find(midOf(target, timeOf(target))));
      for (let last; (last = talk.messages.value.find(({ gapAfter }) => gapAfter));) await talk.around(last);
      while (await talk.earlier());
      // This conversation gets no notices of the store.
      talk.changed({ times: new Set(), isWhole: true }, []);
      await talk.view.timeline.idle;
      assert.deepEqual(
        talk.messages.value.map(({ body }) => Number(body)),
        numbers(300),
      );
    }
  });
}

test("the message that a draft answers is stored until it is cleared", async () => {
  const talk = talkOf(1);
  for (const mid of [midOf(1), undefined]) {
    talk.draftReplyTo = mid;
    await talk.chat.data.idle;
    const reloaded = new Data(talk.chat.data.store);
    await reloaded.load();
    assert.equal(new Talk(reloaded, conv).draftReplyTo, mid);
  }
});
