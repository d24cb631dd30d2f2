// Tests of the search in messages that only the cluster has.

import assert from "node:assert/strict";
import { test } from "node:test";
import { storedMessages } from "../../client/tests/stored-messages.js";

// The modules also create elements, whose base class only browsers have.
Object.assign(globalThis, { HTMLElement: class {} });
const { OlderMessages } = await import("../list/older-messages.js");

/** Pages of a log with seven messages, the newest last. */
function log() {
  const bodies = ["Café at noon", "one", "two", "the café is closed", "three", "", "CAFE AGAIN"];
  const all = bodies.map((body, index) => ({
    mid: `m${index + 1}`,
    n: index + 1,
    conv: "u:ann",
    from: "ann",
    at: index,
    kind: index === 4 ? ".edit" : "text",
    body,
  }));
  /** @type {(number | undefined)[]} */
  const asked = [];
  const call = async (/** @type {string} */ _name, /** @type {{ before?: number }} */ { before }) => {
    asked.push(before);
    const messages = all.filter(({ n }) => n < (before ?? Infinity)).slice(-3);
    const next = messages[0]?.n ?? 0;
    return { messages, more: next > 1, next };
  };
  return { chat: /** @type {any} */ ({ call, ...storedMessages() }), asked };
}

/** @param {InstanceType<typeof OlderMessages>} older @param {string} text */
async function find(older, text) {
  const found = [];
  for await (const { mid } of older.search(text)) found.push(mid);
  return found;
}

test("texts are found in all pages, newest first, without regard to case and accents", async () => {
  const { chat, asked } = log();
  assert.deepEqual(await find(new OlderMessages(chat), "café"), ["m7", "m4", "m1"]);
  assert.deepEqual(asked, [undefined, 5, 2]);
});

test("a second search reads no page again", async () => {
  const { chat, asked } = log();
  const older = new OlderMessages(chat);
  await find(older, "nothing like this");
  assert.deepEqual(await find(older, "closed the"), ["m4"]);
  assert.equal(asked.length, 3);
});

test("pages are read only as far as results are wanted", async () => {
  const { chat, asked } = log();
  for await (const { mid } of new OlderMessages(chat).search("again")) {
    assert.equal(mid, "m7");
    break;
  }
  assert.equal(asked.length, 1);
});

test("messages that the user has deleted are not found", async () => {
  const { chat } = log();
  chat.data.apply([
    { table: "deleted", key: "m7", row: "u:ann" },
    { table: "cuts", key: "u:ann", row: [{ conv: "u:ann", epoch: "first", n: 2, at: 1, seq: 2, remove: false }] },
  ]);
  assert.deepEqual(await find(new OlderMessages(chat), "cafe"), ["m4"]);
});
