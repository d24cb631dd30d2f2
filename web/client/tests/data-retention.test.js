// Tests that a device deletes its messages only on request or after its removal, with a real cluster.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import WebSocket from "ws";
import { eventually } from "../../tests/support/eventually.js";
import { allMessages, memoryStore } from "../rookery.js";
import { isLive, open, skip, start, until } from "./cluster.js";

/** @import { Chat, ChatOptions, Store, Talk } from "../rookery.js" */

const PASSWORD = "correct horse";

/** @type {Awaited<ReturnType<typeof start>>} */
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

/** Opens a chat with a store that the test can read. @param {string} user @param {Partial<ChatOptions>} [options] */
function device(user, { store = memoryStore(), ...options } = {}) {
  const chat = open(cluster.urls[0], user, { store, ...options });
  chats.push(chat);
  return Object.assign(chat, { store });
}

/** @param {string} user @param {Partial<ChatOptions>} [options] */
async function enter(user, options) {
  const chat = device(user, options);
  await isLive(chat);
  return chat;
}

/** Returns the texts of all stored messages and changes, in the order of the store. @param {{ store: Store }} chat */
const stored = async ({ store }) =>
  /** @type {any[]} */ (await store.read("messages", { from: "", to: ["\uffff"] })).map(({ body, change, erased }) =>
    erased ? "(erased)" : (body ?? change.title ?? change.change),
  );

/** Waits until a conversation shows exactly these texts. @param {Talk} talk @param {string[]} texts */
const shows = (talk, texts) =>
  until(
    talk.messages,
    (all) =>
      all.map(({ body, change, erased }) => (erased ? "(erased)" : body || change?.title || change?.change)).join() ===
      texts.join(),
  );

/** Writes a note, and waits until it is stored. @param {Chat & { store: Store }} chat @param {string} text */
async function note(chat, text) {
  await chat.talk(`u:${chat.me.value?.user}`).send(text);
  await eventually(async () => (await stored(chat)).includes(text));
}

/** @param {Chat} chat */
const signedOut = (chat) => until(chat.link, ({ state }) => state === "signed-out");

/** Waits for a connection, without the pauses after a restart of the nodes. @param {Chat} chat */
async function reconnected(chat) {
  await eventually(() => {
    if (chat.link.value.state === "connecting") chat.reconnect();
    return chat.link.value.state === "live";
  });
}

test(
  "a revoked token and an operator keep the messages, and a removal by the user deletes them",
  { skip },
  async () => {
    const [phone, laptop] = [await enter("ann"), await enter("ann")];
    await note(phone, "passport");
    const name = phone.me.value?.device ?? "";
    for (const revoke of [
      () => laptop.changePassword(PASSWORD, PASSWORD),
      () => laptop.logoutOthers(),
      () => phone.logoutEverywhere({ keepData: true }),
      () => cluster.command("user", "lock", "ann").then(() => cluster.command("user", "unlock", "ann")),
    ]) {
      await revoke();
      const { isErased, refusal } = await signedOut(phone);
      assert.deepEqual([isErased, refusal?.code, await stored(phone)], [false, "unauthenticated", ["passport"]]);
      await phone.signIn({ user: "ann", password: PASSWORD });
      await isLive(phone);
      assert.equal(phone.me.value?.device, name);
    }
    await cluster.command("user", "devices", "ann", "--remove", name);
    assert.deepEqual([(await signedOut(phone)).isErased, await stored(phone)], [false, ["passport"]]);
    await phone.signIn({ user: "ann", password: PASSWORD });
    await isLive(phone);
    await laptop.signIn({ user: "ann", password: PASSWORD });
    await isLive(laptop);
    await laptop.removeDevice(phone.me.value?.device ?? "");
    assert.deepEqual([(await signedOut(phone)).isErased, await stored(phone)], [true, []]);
  },
);

test("code 4304 of an older node deletes nothing if the token was revoked", { skip }, async () => {
  class OlderNode extends WebSocket {
    /** @override @param {string} event @param {any[]} given */
    emit(event, ...given) {
      return event === "close" && given[0] === 4303 ? super.emit(event, 4304, given[1]) : super.emit(event, ...given);
    }
  }
  const chat = await enter("bea", { WebSocket: /** @type {any} */ (OlderNode) });
  await note(chat, "passport");
  await cluster.command("user", "logout", "bea");
  assert.deepEqual([(await signedOut(chat)).isErased, await stored(chat)], [false, ["passport"]]);
});

test("a wrong password of another user empties no store, and `logoutEverywhere` does", { skip }, async () => {
  const chat = await enter("cleo");
  await note(chat, "passport");
  await chat.close();
  await signedOut(device("dan", { store: chat.store, login: { user: "dan", password: "wrong horse" } }));
  assert.deepEqual(await stored(chat), ["passport"]);
  await (await enter("cleo", { store: chat.store })).logoutEverywhere();
  assert.deepEqual(await stored(chat), []);
});

test("after a restore, each message is there once and in order, with its check marks", { skip }, async () => {
  const [eve, finn] = await Promise.all([enter("eve"), enter("finn")]);
  const [toFinn, toEve] = [eve.talk("u:finn"), finn.talk("u:eve")];
  const club = await eve.createGroup("Club", ["finn"]);
  const first = await toFinn.send("saved");
  const regretted = await toFinn.send("regretted");
  await toFinn.edit(first, "saved, edited");
  await toFinn.set({ archived: true });
  await club.send("saved in the club");
  await shows(toEve, ["saved, edited", "regretted"]);
  const archive = await cluster.backup();

  await Promise.all([eve, finn].map(reconnected));
  await toFinn.erase(regretted);
  await toFinn.edit(first, "saved, edited twice");
  await toFinn.set({ archived: false, pinned: true });
  await toFinn.send("lost");
  await shows(toEve, ["saved, edited twice", "(erased)", "lost"]);
  toEve.read();
  await until(toFinn.messages, (all) => all.at(-1)?.state === "read");
  await toFinn.send("lost and unread");
  await club.update({ title: "Lost club" });
  await shows(finn.talk(club.conv), ["Club", "saved in the club", "Lost club"]);
  await until(toFinn.messages, (all) => all.at(-1)?.state === "delivered");
  // The backup knows neither this account nor its device.
  const gus = await enter("gus");
  await note(gus, "only here");
  await finn.close();
  await cluster.restore(archive);

  await Promise.all([eve, gus].map(reconnected));
  await toFinn.send("new");
  await club.update({ title: "New club" });
  await note(gus, "here again");
  assert.deepEqual(await stored(gus), ["only here", "here again"]);
  const later = await enter("finn", { store: finn.store });
  const texts = ["saved, edited twice", "(erased)", "lost", "lost and unread", "new"];
  const changes = ["Club", "saved in the club", "Lost club", "New club"];
  for (const talk of [toFinn, later.talk("u:eve")]) await shows(talk, texts);
  for (const talk of [club, later.talk(club.conv)]) await shows(talk, changes);
  for (const chat of [eve, later]) assert.deepEqual(await stored(chat), [...changes, "saved", ...texts.slice(1)]);
  const exported = [];
  for await (const { body } of allMessages(toFinn)) exported.unshift(body || "(erased)");
  assert.deepEqual(exported, texts);

  const states = () => toFinn.messages.value.map(({ state }) => state).join();
  await eventually(() => states() === "read,read,read,delivered,delivered");
  const { pinned, archived } = eve.conversations.value.find(({ conv }) => conv === "u:finn") ?? {};
  assert.deepEqual([pinned, archived], [true, false]);
  const unread = () => later.conversations.value.find(({ conv }) => conv === "u:eve")?.unread;
  assert.equal(unread(), 2);
  later.talk("u:eve").read();
  await eventually(() => unread() === 0 && states().endsWith(",read"));
});

test(
  "a failed read loses no event, and a disappearing message that a restore has lost is erased",
  { skip },
  async (t) => {
    const warn = t.mock.method(console, "warn", () => {});
    const chat = await enter("hal");
    const talk = chat.talk("u:hal");
    const archive = await cluster.backup();
    await reconnected(chat);
    const { expiresAt = 0 } = await talk.send({ body: "short", ttl: 5 });
    await talk.send({ body: "long", ttl: 3_600 });
    await note(chat, "lasting");
    await chat.close();
    await cluster.restore(archive);
    await eventually(() => Date.now() > expiresAt);

    const { store } = chat;
    let isBroken = true;
    /** @type {Store["read"]} */
    const read = (table, range) =>
      isBroken && table === "messages" ? Promise.reject(new Error("disk")) : store.read(table, range);
    const later = device("hal", { store: { ...store, read } });
    const repair = async () => {
      await eventually(() => warn.mock.calls.some(({ arguments: [text] }) => text.includes("received events")));
      warn.mock.resetCalls();
      isBroken = false;
      await reconnected(later);
    };
    await repair();
    assert.deepEqual(await stored(later), ["(erased)", "long", "lasting"]);

    const other = await enter("ida");
    isBroken = true;
    await other.talk("u:hal").send("during the failure");
    await repair();
    await eventually(async () => (await stored(later)).includes("during the failure"));
  },
);
