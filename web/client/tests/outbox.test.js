// Tests of unsent messages with a real node. `tests/orders` has the races between tabs.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import WebSocket from "ws";
import { eventually } from "../../tests/support/eventually.js";
import { RELEASES } from "../../tests/upgrades/recordings.js";
import { lacks, withSources } from "../../tests/upgrades/released-sources.js";
import { UNSENT } from "../model/row.js";
import { add } from "../outbox/rows.js";
import { memoryStore, openChat } from "../rookery.js";
import { isLive, skip, start, until } from "./cluster.js";

const RELEASE = RELEASES.at(-1).commit;

let cluster;
before(async () => (cluster = skip ? undefined : await start(1)));
after(() => cluster?.stop());

/** Returns the live chat of a new user, and the conversation with another one. */
async function writer(t, options, open = openChat) {
  const login = () => ({ user: `u-${crypto.randomUUID()}`, password: "correct horse", register: true });
  const [chat, bob] = [options, {}].map((more) => open({ url: cluster.urls[0], WebSocket, login: login(), ...more }));
  t.after(() => Promise.all([chat.close(), bob.close()]));
  await Promise.all([chat, bob].map(isLive));
  const conv = `u:${bob.user}`;
  const atNode = async () => (await chat.call("GET /v1/conversations/{conv}/messages", { conv })).messages;
  return { chat, conv, talk: chat.talk(conv), atNode };
}

const sealWith = (close) => ({ close, open: async (message) => message });

test("messages are encrypted once and in their order, and a failure stops no other one", { skip }, async (t) => {
  const closed = [];
  const seal = sealWith(async (_, { kind, body }) => {
    if (body === "broken") throw Object.assign(new Error("full"), { limit: "stored_bytes" });
    if (kind === "text") closed.push(body);
    return { kind, body: `${body}!` };
  });
  const { talk, atNode } = await writer(t, { seal });
  const results = await Promise.allSettled(["a", "broken", "b"].map((text) => talk.send(text)));
  assert.deepEqual(
    results.map(({ reason }) => reason?.limit),
    [undefined, "stored_bytes", undefined],
  );
  assert.deepEqual(closed, ["a", "b"]);
  assert.deepEqual(
    (await atNode()).sort((a, b) => a.seq - b.seq).map(({ body }) => body),
    ["a!", "b!"],
  );
});

test("a message that is discarded during its encryption reaches no node", { skip }, async (t) => {
  let finish;
  const seal = sealWith((_, content) =>
    content.body === "oops" ? new Promise((resolve) => (finish = () => resolve(content))) : content,
  );
  const { talk, atNode } = await writer(t, { seal });
  talk.send("oops").catch(() => {});
  await eventually(() => finish);
  assert.equal(await talk.discard((await until(talk.messages, ({ length }) => length))[0]), true);
  finish();
  await talk.send("next");
  assert.deepEqual(
    (await atNode()).map(({ body }) => body),
    ["next"],
  );
});

test("a message that is discarded on its way is erased for everyone", { skip }, async (t) => {
  let deliver;
  class SlowSocket extends WebSocket {
    send(text) {
      if (!deliver && text.includes("oops")) deliver = () => super.send(text);
      else super.send(text);
    }
  }
  const { talk, atNode } = await writer(t, { WebSocket: SlowSocket });
  talk.send("oops").catch(() => {});
  await eventually(() => deliver);
  assert.equal(await talk.discard((await until(talk.messages, ({ length }) => length))[0]), false);
  assert.deepEqual(talk.messages.value, []);
  deliver();
  await eventually(async () => (await atNode())[0]?.erased);
  assert.ok(talk.messages.value.every(({ body }) => !body));
});

/** Returns the number of writes to the outbox for ten texts. */
async function costOf(t, openChat, seal) {
  const store = memoryStore();
  const write = t.mock.method(store, "write").mock;
  const { chat, talk } = await writer(t, { seal, store }, openChat);
  const send = async () => {
    await talk.send("counted");
    await eventually(() => !chat.tables.outbox.size && !chat.data.unstored.size);
  };
  await send();
  write.resetCalls();
  for (let count = 0; count < 10; count++) await send();
  const isOfOutbox = ({ arguments: [changes] }) => changes.some(({ table }) => table === "outbox");
  return write.calls.filter(isOfOutbox).length;
}

test("a text costs no more writes than in the previous release", { skip: skip || lacks(RELEASE) }, async (t) => {
  await withSources(RELEASE, ["client", "package.json"], async (folder) => {
    const released = await import(`${folder}/client/rookery.js`);
    for (const seal of [undefined, sealWith(async (_, { kind, body }) => ({ kind, body: `${body}!` }))]) {
      const [before, now] = [await costOf(t, released.openChat, seal), await costOf(t, openChat, seal)];
      assert.ok(now > 0 && now <= before, `${now} writes instead of ${before}`);
    }
  });
});

test("a press that an earlier start has left in the outbox is not sent late", { skip }, async (t) => {
  const { chat, conv, talk, atNode } = await writer(t);
  const left = { conv, from: chat.user, at: Date.now() - 61_000, seq: UNSENT, body: "{}" };
  await add(chat, { ...left, cid: "press", kind: ".press" });
  await add(chat, { ...left, cid: "text", kind: "text" });
  await talk.send("last");
  assert.deepEqual(
    (await atNode()).map(({ kind }) => kind),
    ["text", "text"],
  );
  await eventually(() => !chat.tables.outbox.has("press"));
});
