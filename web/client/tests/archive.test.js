// Tests of reading whole conversations, and of messages with ids of the caller.

import assert from "node:assert/strict";
import { test } from "node:test";
import WebSocket from "ws";
import { eventually } from "../../tests/support/eventually.js";
import { allMessages, sendOnce } from "../rookery.js";
import { isLive, open, skip, start } from "./cluster.js";

/** @import { Message, Talk } from "../rookery.js" */

/** @param {Talk} talk */
async function bodiesOf(talk) {
  /** @type {string[]} */
  const bodies = [];
  for await (const { change, body } of allMessages(talk)) if (!change) bodies.push(body);
  return bodies;
}

test("a repeated message is stored once, and all messages are found on every device", { skip }, async () => {
  const {
    urls: [url = ""],
    stop,
  } = await start(1);
  const [ann, other] = [open(url, "ann"), open(url, "ann")];
  try {
    await Promise.all([ann, other].map(isLive));
    const talk = await ann.createGroup("Import", []);
    const texts = Array.from({ length: 450 }, (_, index) => `${index}`);
    const sent = await Promise.all(texts.map((body) => sendOnce(talk, { body }, `import-${body}`)));
    const [again] = await Promise.all(["7", "8"].map((body) => sendOnce(talk, { body }, `import-${body}`)));
    assert.equal(again?.mid, sent[7]?.mid);
    assert.deepEqual(await bodiesOf(talk), texts.toReversed());
    // This device has to ask the cluster.
    const later = open(url, "ann");
    await isLive(later);
    assert.deepEqual(await bodiesOf(later.talk(talk.conv)), texts.toReversed());
    await later.close();
  } finally {
    await Promise.all([ann.close(), other.close()]);
    await stop();
  }
});

test("the event of a silent message confirms it, also before the reply of the node", { skip }, async () => {
  class WithoutSendReplies extends WebSocket {
    emit(name, data, ...rest) {
      return name === "message" && JSON.parse(`${data}`).ok?.mid ? false : super.emit(name, data, ...rest);
    }
  }
  const {
    urls: [url = ""],
    stop,
  } = await start(1);
  const ann = open(url, "ann", { WebSocket: WithoutSendReplies });
  try {
    await isLive(ann);
    let sent;
    void sendOnce(ann.talk("u:ann"), { kind: ".greeting", body: "" }, "silent").then((message) => {
      sent = message;
    });
    await eventually(() => sent?.mid);
    await eventually(() => ann.tables.outbox.size === 0);
  } finally {
    await ann.close();
    await stop();
  }
});
