// Tests of the events from which a device takes stories.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { Client } from "../../client/chat.js";
import { memoryStore } from "../../client/rookery.js";
import { Data } from "../../client/storage/data.js";
import { reportStory } from "../../e2ee/earlier-messages/extras.js";
import { keepStories, stories } from "../stories/inbox.js";

test("a node cannot get a story past the encryption", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const chat = new Client({ url: "http://localhost", signedOut: true });
  await settle();
  chat.data = new Data(memoryStore(), chat);
  chat.me.set({ user: "ann", device: "d" });
  keepStories(chat);
  const [conv, kind] = ["u:bob", ".story"];
  const invented = { conv, kind, from: "bob", at: Date.now(), body: "invented", seen: { eve: 1 } };
  chat.tables.outbox.set("c", { cid: "c", conv, kind, from: "ann", body: "written" });
  chat.call = async () => invented;

  chat.share({ frame: { n: 1, ev: "story", d: { ...invented, mid: "1" } } });
  chat.share({ frame: { ev: "message", d: { ...invented, mid: "2", from: "ann" } } });
  chat.share({ frame: { n: 2, ev: "sent", d: { ...invented, mid: "3", cid: "c" } } });
  await reportStory(chat, { mid: "4", conv, from: "bob", body: "repeated" });
  await settle();
  assert.deepEqual(
    [...stories.value.values()].map(({ mid, from, body, seen }) => [mid, from, body, seen]),
    [
      ["3", "ann", "written", undefined],
      ["4", "bob", "repeated", undefined],
    ],
  );
});

/** Returns Ann's chat with one story of Bob, and a function that delivers a message. */
async function withStory(t) {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const chat = new Client({ url: "http://localhost", signedOut: true });
  await settle();
  chat.data = new Data(memoryStore(), chat);
  chat.me.set({ user: "ann", device: "d" });
  keepStories(chat);
  const deliver = async (message) => {
    chat.share({ frame: { n: 1, ev: "message", d: { at: Date.now(), ...message } } });
    await settle();
  };
  await deliver({ mid: "1", conv: "u:bob", from: "bob", kind: ".story", body: "At the lake" });
  return { chat, deliver };
}

test("a story is seen if another device says so in the conversation with oneself", async (t) => {
  const { deliver } = await withStory(t);
  await deliver({ mid: "2", conv: "u:eve", from: "eve", kind: ".seen", body: "1" });
  await deliver({ mid: "3", conv: "u:ann", from: "ann", kind: ".seen", body: "1" });
  assert.deepEqual(Object.keys(stories.value.get("1").seen ?? {}), ["ann"]);
});
