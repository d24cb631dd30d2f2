// Tests of blocks and privacy settings with a real node.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { memoryStore } from "../rookery.js";
import { isLive, open, skip, start, until } from "./cluster.js";

/** @import { Chat, ChatOptions } from "../rookery.js" */

/** @type {Awaited<ReturnType<typeof start>> | undefined} */
let cluster;
/** @type {Chat[]} */
const chats = [];

before(async () => {
  if (!skip) cluster = await start(1);
});
after(async () => {
  for (const chat of chats) await chat.close();
  await cluster?.stop();
});

/** @param {string} user @param {Partial<ChatOptions>} [options] */
async function enter(user, options) {
  const chat = open(cluster?.urls[0] ?? "", user, options);
  chats.push(chat);
  await isLive(chat);
  return chat;
}

test("settings reach the other devices, and a refused member is named", { skip }, async () => {
  const [phone, laptop, max] = [await enter("ida"), await enter("ida"), await enter("max")];
  const settings = { lastSeen: "everyone", groupAdd: "contacts", readReceipts: false };
  assert.deepEqual(await phone.settings({ groupAdd: "contacts", readReceipts: false }), settings);
  await until(laptop.privacy, ({ readReceipts }) => !readReceipts);
  assert.deepEqual(laptop.privacy.value, settings);
  await assert.rejects(max.createGroup("Offers", ["ida"]), { code: "forbidden", user: "ida" });
  await phone.block("max");
  await assert.rejects((await max.createGroup("Offers", [])).add("ida"), { code: "blocked", user: "ida" });
});

test("a blocked member's messages are marked and not unread, also after a restart", { skip }, async () => {
  const store = memoryStore();
  const [earlier, eve, joe] = [await enter("ann", { store }), await enter("eve"), await enter("joe")];
  const { conv } = await joe.createGroup("Club", ["ann", "eve"]);
  await earlier.block("eve");
  await earlier.close();
  await eve.talk(conv).react(await joe.talk(conv).send("welcome"), "👎");
  await eve.talk(conv).send("boo");

  const ann = await enter("ann", { store });
  const { messages } = ann.talk(conv);
  const shown = () => messages.value.filter(({ change }) => !change).map((it) => [!!it.blocked, it.reactions.length]);
  await until(messages, (all) => all.at(-1)?.body === "boo");
  assert.deepEqual(shown(), [
    [false, 0],
    [true, 0],
  ]);
  assert.equal(ann.unread.value, 1);
  await ann.block("eve", false);
  assert.deepEqual(shown(), [
    [false, 1],
    [false, 0],
  ]);
});
