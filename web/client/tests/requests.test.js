// Tests of message requests in the library, against a node.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { memoryStore, sendReport } from "../rookery.js";
import { isLive, open, skip, start, until } from "./cluster.js";

/** @import { Chat, ChatOptions } from "../rookery.js" */

const cluster = skip ? undefined : await start(1);
/** @type {Chat[]} */
const chats = [];
after(async () => {
  for (const chat of chats) await chat.close();
  await cluster?.stop();
});

/** @param {string} user @param {Partial<ChatOptions>} [options] */
async function device(user, options) {
  const chat = open(cluster?.urls[0] ?? "", user, { store: memoryStore(), requests: true, ...options });
  chats.push(chat);
  await isLive(chat);
  return chat;
}

/** Returns whether a conversation is a request when it first shows a text. @param {Chat} chat @param {string} text */
const isRequest = async (chat, text) =>
  !!(await until(chat.conversations, ([first]) => first?.last?.body === text))[0].request;

/** @param {Chat} chat */
const isAccepted = (chat) => until(chat.conversations, ([first]) => first && !first.request);

test("a request sends no read receipt until one device accepts it for all", { skip }, async () => {
  /** @type {string[]} */
  const sent = [];
  const phone = await device("ann", { trace: (way, frame) => way === "out" && sent.push(JSON.stringify(frame)) });
  const eve = await device("eve");
  await eve.talk("u:ann").send("hello");
  const store = memoryStore();
  const [laptop, sleeping] = [await device("ann"), await device("ann", { store })];
  for (const chat of [phone, laptop, sleeping]) assert.ok(await isRequest(chat, "hello"));
  assert.ok(!(await isRequest(eve, "hello")));
  await sleeping.close();

  const talk = phone.talk("u:eve");
  talk.read();
  talk.write("Who");
  await until(phone.unread, (count) => count === 0);
  await talk.send({ kind: ".note", body: "A silent message is no answer" });
  assert.doesNotMatch(sent.join(), /\b(read|typing)\b/);
  assert.ok(await isRequest(await device("ann"), "hello"));

  await laptop.talk("u:eve").accept();
  for (const chat of [phone, laptop, await device("ann", { store })]) await isAccepted(chat);
  await until(eve.talk("u:ann").messages, ([first]) => first?.state === "read");
  assert.match(sent.join(), /\bread\b/);
  assert.ok(!(await isRequest(await device("ann"), "hello")));
});

test("a program without the option sees an ordinary conversation, and its answer accepts", { skip }, async () => {
  const [phone, program, cem] = [
    await device("bob"),
    await device("bob", { requests: undefined }),
    await device("cem"),
  ];
  await cem.talk("u:bob").send("hello");
  assert.ok(await isRequest(phone, "hello"));
  assert.ok(!(await isRequest(program, "hello")));
  program.talk("u:cem").read();
  await until(cem.talk("u:bob").messages, ([first]) => first?.state === "read");
  await program.talk("u:cem").send("welcome");
  await isAccepted(phone);
});

test("a deleted conversation returns as a request only if it was one", { skip }, async () => {
  const [dora, finn] = [await device("dora"), await device("finn")];
  for (const text of ["first", "second", "accepted"]) {
    if (text === "accepted") await dora.talk("u:finn").accept();
    await finn.talk("u:dora").send(text);
    assert.equal(await isRequest(dora, text), text !== "accepted");
    await dora.talk("u:finn").delete();
  }
});

test("without the node's answer, a first message is a request until the next connection", { skip }, async (t) => {
  const store = memoryStore();
  const [gus, hal] = [await device("gus", { store }), await device("hal")];
  await gus.talk("u:hal").accept();
  const failing = t.mock.method(globalThis, "fetch", async () => new Response("", { status: 502 }));
  await hal.talk("u:gus").send("hello");
  assert.ok(await isRequest(gus, "hello"));
  await gus.close();
  failing.mock.restore();
  await isAccepted(await device("gus", { store }));
});

test("a user with a hidden status sends nothing to a stranger automatically", { skip }, async () => {
  const ida = /** @type {import("../chat.js").Client} */ (await device("ida"));
  await device("jon");
  assert.ok(await ida.requests.allowsAutomaticMessage("u:jon"));
  await ida.settings({ lastSeen: "contacts" });
  assert.ok(!(await ida.requests.allowsAutomaticMessage("u:jon")));
  await ida.talk("u:jon").accept();
  assert.ok(await ida.requests.allowsAutomaticMessage("u:jon"));
});

test("a call may not ring until the other person has written", { skip }, async () => {
  const [yan, zia] = [await device("yan"), await device("zia")];
  await yan.talk("u:zia").send("hello");
  assert.ok(await yan.requests.mayBeUnaccepted("u:zia"));
  await zia.talk("u:yan").send("hello back");
  await isRequest(yan, "hello back");
  assert.ok(!(await yan.requests.mayBeUnaccepted("u:zia")));
});

test("the check of a caller outlasts that of a message when the node is slow", { skip }, async (t) => {
  const kim = /** @type {import("../chat.js").Client} */ (await device("kim"));
  await device("lea");
  await kim.talk("u:lea").accept();
  const { fetch } = globalThis;
  const overdue = Promise.resolve().then(() => kim.requests.find(["u:lea"]));
  t.mock.method(globalThis, "fetch", (/** @type {any} */ url, /** @type {any} */ init) =>
    overdue.then(() => fetch(url, init)),
  );
  assert.equal(await kim.requests.isWithStranger("u:lea"), false);
  assert.equal((await overdue).length, 1);
});

test("a request of any length can be reported", { skip }, async () => {
  const [max, nia] = [await device("max"), await device("nia")];
  await nia.talk("u:max").send("hello");
  const talk = max.talk("u:nia");
  const [message] = await until(talk.messages, (all) => all.length > 0);
  // Operators can allow longer messages, and JSON needs six bytes for a control character.
  const long = "🦜".repeat(50_000);
  const file = {
    id: "a".repeat(32),
    key: "A".repeat(43),
    sha256: "0".repeat(64),
    size: 1,
    type: long,
    name: long,
    text: long,
  };
  for (const content of [
    { body: long },
    { body: "\x01".repeat(30_000) },
    { kind: "media", body: JSON.stringify(file) },
  ])
    assert.match(await sendReport(talk, { reason: "spam", messages: [{ ...message, ...content }] }), /^max-/);
});
