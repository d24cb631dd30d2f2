// Tests of the history for new members of a group, with a real node.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { allMessages } from "../../client/search/archive.js";
import { timeText } from "../../client/model/row.js";
import { memoryStore } from "../../client/rookery.js";
import { isLive, open, skip, start, until } from "../../client/tests/cluster.js";
import { becomes, eventually } from "../../tests/support/eventually.js";
import { storeCopies } from "../chat-rows.js";
import { openSeal } from "../seal.js";
import { pack, unpack } from "../streams.js";

let cluster;
const ends = [];

before(async () => {
  if (!skip) cluster = await start(1);
});
after(async () => {
  for (const end of ends) end();
  await cluster?.stop();
});

const nameFor = (name) => `${name}-${crypto.randomUUID().slice(0, 8)}`;

/** Opens an encrypted chat. With the stores of a closed one, it is the same device. */
async function enter(user, stores = [memoryStore(), memoryStore()], url = cluster.urls[0]) {
  const seal = { close: (conv, content) => keys.close(conv, content), open: (message) => keys.open(message) };
  const chat = open(url, user, { store: stores[0], seal });
  const keys = openSeal(chat, stores[1]);
  const close = () => {
    keys.stop();
    chat.close();
  };
  ends.push(close);
  await isLive(chat);
  await until(keys.device, ({ state }) => state !== "starting");
  return { user, chat, keys, stores, close };
}

const enterAll = (...names) => Promise.all(names.map((name) => enter(nameFor(name))));
const written = (messages) => messages.filter(({ change }) => !change);
const bodies = (messages) => written(messages).map(({ body }) => body);
const rowsIn = (store, table) => store.read(table, { from: "", to: ["\uffff"] });

/** Waits for a text, and returns the loaded messages. */
const sees = async ({ chat }, { conv }, text) =>
  written(await until(chat.talk(conv).messages, (all) => bodies(all).includes(text)));

const isOffered = ({ keys }, { conv }, { user }) => until(keys.history(conv), ({ offers }) => offers.includes(user));

/** Returns the stored messages and relations of a device as one text. */
const storedBy = async ({ stores }) =>
  JSON.stringify(await Promise.all(["messages", "notes"].map((table) => rowsIn(stores[0], table))));

/** Opens a further device of a user, and waits until it has the earlier messages. */
async function addDevice({ user, keys }) {
  const device = await enter(user);
  await until(keys.requests, ({ length }) => length);
  await keys.approve(device.chat.me.value.device, device.keys.device.value.digits);
  await until(device.keys.earlier, ({ state }) => state === "done");
  return device;
}

/** Creates a group with one message. */
async function groupOf(admin, members, on = true) {
  const group = await admin.chat.createGroup(
    "Family",
    members.map(({ user }) => user),
  );
  await group.send("Before");
  if (on) await admin.keys.setHistory(group.conv, true);
  return group;
}

/** Checks that the node has no message from an admin to a user. */
async function gotNothing({ chat }, admin) {
  const { messages } = await chat.call("GET /v1/conversations/{conv}/messages", { conv: `u:${admin.user}` });
  assert.deepEqual(messages, []);
}

test("the setting, the history and the backup key have a kind that older clients hide", () => {
  for (const kind of [".history", ".shared", ".backup"]) {
    const packed = pack({ kind, body: "{}" });
    assert.deepEqual(JSON.parse(new TextDecoder().decode(packed)), { kind: ".welcome", body: `${kind} {}` });
    assert.deepEqual(unpack(packed), { kind, body: "{}" });
  }
});

test("a new member gets the history as the admin's word, and so does a later device", { skip }, async () => {
  const [ann, bob, cat] = await enterAll("ann", "bob", "cat");
  const group = await groupOf(ann, [bob]);
  const ofBob = bob.chat.talk(group.conv);
  await until(ofBob.messages, (all) => all.some(({ change }) => change?.change === "history" && change.on));
  await until(bob.keys.history(group.conv), ({ on, by }) => on && by === ann.user);
  const typo = await ofBob.send("Secret typo");
  await ofBob.edit(typo, "Corrected");
  await group.react(typo, "👍");
  await group.erase(await group.send("Secret erased"));
  await group.deleteForMe(await group.send("Secret deleted"));
  await group.send({ body: "Secret disappearing", ttl: 3_600 });
  await group.sendFile(new File(["Flour"], "recipe.txt"));
  await group.pin(await group.send("Last"), true);
  await group.add(cat.user);

  const shared = await sees(cat, group, "Before");
  assert.deepEqual(
    shared.map(({ from, sharedBy }) => [from, sharedBy]),
    [ann, bob, ann, ann].map(({ user }) => [user, ann.user]),
  );
  const [first, { body, edited, reactions }, file] = shared;
  assert.deepEqual([body, edited, reactions], ["Corrected", true, [{ emoji: "👍", users: [ann.user] }]]);
  assert.equal(await (await cat.chat.openFile(file)).text(), "Flour");
  assert.doesNotMatch(await storedBy(cat), /Secret/);
  assert.equal(cat.chat.unread.value, 0);
  assert.deepEqual(
    cat.chat.conversations.value.map(({ conv }) => conv),
    [group.conv],
  );

  await cat.chat.talk(group.conv).send({ body: "Answer", replyTo: first, client: { shared_by: ann.user } });
  assert.equal((await sees(bob, group, "Answer")).at(-1).sharedBy, undefined);

  const laptop = await addDevice(cat);
  assert.equal((await sees(laptop, group, "Before"))[0].sharedBy, ann.user);
  await until(laptop.keys.history(group.conv), ({ on }) => on);
  for (const { chat } of [bob, cat, laptop])
    await until(chat.talk(group.conv).pins, ([pin]) => pin?.message.body === "Last" && pin.by === ann.user);
});

test("an erasure reaches shared history while the device that shared it is away", { skip }, async () => {
  const [ann, bob, cat] = await enterAll("ann", "bob", "cat");
  const group = await groupOf(ann, [bob]);
  await sees(bob, group, "Before");
  const ofBob = bob.chat.talk(group.conv);
  const code = await ofBob.send("Door code");
  await ofBob.edit(code, "Door code 2");
  await sees(ann, group, "Door code 2");
  await group.add(cat.user);
  await sees(cat, group, "Door code 2");
  ann.close();
  await ofBob.erase(code);
  await eventually(async () => !(await storedBy(cat)).includes("Door code"));
});

test("an erasure holds against a history that arrives later, also on a later device", { skip }, async () => {
  const [ann, cat] = await enterAll("ann", "cat");
  const group = await groupOf(ann, [], false);
  const { conv } = group;
  const code = await group.send("Door code");
  const shown = await sees(ann, group, "Door code");
  const messages = await Promise.all(shown.map(({ mid }) => ann.chat.messages.find(conv, mid)));
  await group.add(cat.user);
  // This device has not seen the addition.
  const tablet = await addDevice(cat);
  await group.erase(code);
  for (const { stores } of [cat, tablet]) await becomes(() => rowsIn(stores[0], "erasures"), [{ conv, mid: code.mid }]);
  const laptop = await addDevice(cat);
  assert.equal(await laptop.chat.messages.isGone(conv, code.mid), true);
  // The admin's device has read this part before the erasure.
  await ann.chat.talk(`u:${cat.user}`).send({ kind: ".shared", body: JSON.stringify({ conv, messages }) });
  for (const device of [cat, tablet, laptop]) {
    await sees(device, group, "Before");
    assert.doesNotMatch(await storedBy(device), /Door code/);
  }
});

test("a member whom a node invents gets no history, and one with a link gets it after consent", { skip }, async () => {
  const [ann, cat, eve] = await enterAll("ann", "cat", "eve");
  const group = await groupOf(ann, []);
  // The device sees the same event as for its own addition.
  await ann.chat.call("POST /v1/groups/{group}/members", { group: group.conv.slice(2), users: [eve.user] });
  // A repetition of the setting that crossed the next join would be repaired with a direct message.
  await until(eve.keys.history(group.conv), ({ on }) => on);
  await cat.chat.joinGroup((await group.link()).secret);
  for (const member of [eve, cat]) await isOffered(ann, group, member);
  await until(cat.keys.history(group.conv), ({ on }) => on);
  await gotNothing(cat, ann);
  await ann.keys.shareHistory(group.conv, cat.user);
  await sees(cat, group, "Before");
  await ann.keys.shareHistory(group.conv, eve.user, false);
  assert.deepEqual(ann.keys.history(group.conv).value.offers, []);
  await gotNothing(eve, ann);
});

test("the history and its erasures are sent after a first share, too", { skip }, async (t) => {
  // At this level, only the admin's device tells later members of an erasure. A debug build can stay there.
  const old = await start(1, "", { url: "", env: { ...process.env, ROOKERY_LEVEL_NEWEST: "6" } });
  const names = ["ann", "bob", "cat"];
  const [ann, bob, cat] = await Promise.all(names.map((name) => enter(nameFor(name), undefined, old.urls[0])));
  t.after(() => {
    for (const { close } of [ann, bob, cat]) close();
    return old.stop();
  });
  // A browser wraps a delay of `0 - Date.now()` to 32 bits, which makes days of it on half of all dates.
  const realTimeout = setTimeout;
  const wrapped = (run, ms, ...rest) =>
    ms < -(2 ** 31) ? realTimeout(run, 2 ** 30).unref() : realTimeout(run, ms, ...rest);
  t.mock.method(globalThis, "setTimeout", wrapped);
  const group = await groupOf(ann, []);
  const code = await group.send("Door code");
  await group.add(bob.user);
  await sees(bob, group, "Before");
  await group.erase(code);
  await until(bob.chat.talk(group.conv).messages, (all) => !bodies(all).includes("Door code"));
  await group.add(cat.user);
  await sees(cat, group, "Before");
});

test(
  "an answer about many members ends the question on the admin's other device, which sends nothing",
  { skip },
  async () => {
    const [ann, cat, dan, eve] = await enterAll("ann", "cat", "dan", "eve");
    const laptop = await enter(ann.user);
    const { digits } = await until(laptop.keys.device, (state) => state.digits);
    const [{ device }] = await until(ann.keys.requests, (all) => all.length);
    await ann.keys.approve(device, digits);
    await until(laptop.keys.device, ({ state }) => state === "active");
    const group = await groupOf(ann, []);
    const { secret } = await group.link();
    for (const member of [cat, dan, eve]) {
      await member.chat.joinGroup(secret);
      for (const admin of [ann, laptop]) await isOffered(admin, group, member);
    }
    await ann.keys.shareHistory(group.conv, [cat.user, dan.user]);
    for (const member of [cat, dan]) await sees(member, group, "Before");
    const state = await until(laptop.keys.history(group.conv), ({ offers }) => offers.length === 1);
    assert.deepEqual([state.offers, state.pending], [[eve.user], []]);
    await laptop.keys.shareHistory(group.conv, [eve.user], false);
    assert.deepEqual((await until(ann.keys.history(group.conv), ({ offers }) => !offers.length)).pending, []);
    await group.send("After");
    assert.deepEqual(bodies(await sees(eve, group, "After")), ["After"]);
  },
);

test("a setting that a node invents or repeats sends no history", { skip }, async () => {
  const [ann, cat, dan, eve] = await enterAll("ann", "cat", "dan", "eve");
  const group = await groupOf(ann, [eve]);
  const { conv } = group;
  const { mid } = (await until(group.messages, (all) => all.at(-1)?.change?.on)).at(-1);
  const old = await ann.chat.call("GET /v1/messages/{mid}", { mid });
  await ann.keys.setHistory(conv, false);
  assert.equal((await ann.keys.open({ ...old, conv, at: Date.now() })).change.on, true);
  const forged = { kind: ".history", body: JSON.stringify({ on: true, at: Date.now() + 10_000 }) };
  await ann.chat.call("POST /v1/messages", { to: conv, cid: "clear", ...forged });
  await assert.rejects(eve.keys.setHistory(conv, true), { code: "forbidden" });
  await eve.chat.talk(conv).send(forged);
  await eve.chat.talk(conv).send("Done");
  await sees(ann, group, "Done");
  await group.add(cat.user);

  // A node can make its own user an admin.
  await group.role(eve.user, "admin");
  // A device that has not heard of Cat would encrypt the setting without her, and then repair that with a direct message.
  for (const { chat } of [ann, eve])
    await until(chat.talk(conv).messages, (all) => all.some(({ change }) => change?.change === "role"));
  await eve.keys.setHistory(conv, true);
  await until(ann.keys.history(conv), ({ on, by }) => on && by === eve.user);
  await group.add(dan.user);
  assert.deepEqual((await isOffered(ann, group, dan)).offers, [dan.user]);
  await until(dan.keys.history(conv), ({ on }) => on);
  for (const member of [cat, dan]) for (const admin of [ann, eve]) await gotNothing(member, admin);
});

test("a long history waits for the member's keys and for the admin's return", { skip }, async () => {
  const [ann, bob] = await enterAll("ann", "bob");
  const group = await groupOf(ann, [bob]);
  // Messages that only this device still has, ten in each millisecond.
  const rows = Array.from({ length: 1_200 }, (_, i) => {
    const at = 1e12 + Math.floor(i / 10);
    const place = { conv: group.conv, mid: timeText(at) + `${9_999 - i}`.padStart(16, "0"), n: i + 1, seq: i + 1 };
    return { ...place, era: -1, at, from: bob.user, kind: "text", body: `${i}`.padEnd(2_000) };
  });
  await storeCopies(ann.chat, rows);
  const user = nameFor("cat");
  await ann.chat.nodes.call("POST /v1/register", { user, password: "correct horse" });
  await group.add(user);
  await until(ann.keys.history(group.conv), ({ pending }) => pending.includes(user));
  ann.close();
  const cat = await enter(user);
  await gotNothing(cat, ann);

  const back = await enter(ann.user, ann.stores);
  await sees(cat, group, "Before");
  await eventually(() => cat.chat.messages.find(group.conv, rows[0].mid));
  const all = [];
  for await (const message of allMessages(cat.chat.talk(group.conv))) all.unshift(message);
  assert.deepEqual(
    bodies(all).map((body) => body.trim()),
    [...rows.keys(), "Before"].map(String),
  );
  await until(back.keys.history(group.conv), ({ on, pending }) => on && !pending.length);
});

test("a member with changed keys gets the history only after their acceptance", { skip }, async () => {
  const [ann, cat] = await enterAll("ann", "cat");
  const group = await groupOf(ann, []);
  await ann.keys.contact(cat.user);
  cat.close();
  const other = await enter(cat.user);
  await other.keys.beginAnew();
  await group.add(cat.user);
  await isOffered(ann, group, cat);
  await assert.rejects(ann.keys.shareHistory(group.conv, cat.user), { reasonCode: "seal_new_keys" });
  await gotNothing(other, ann);
  await ann.keys.verify(cat.user, false);
  await ann.keys.shareHistory(group.conv, cat.user);
  await sees(other, group, "Before");
});

test("a history changes no real message, and counts only from the adding admin", { skip }, async () => {
  const [ann, bob, cat] = await enterAll("ann", "bob", "cat");
  const elsewhere = await ann.chat.talk(`u:${cat.user}`).send("Direct");
  const group = await groupOf(ann, [bob, cat], false);
  const { conv } = group;
  const [real] = await sees(cat, group, "Before");
  await group.remove(cat.user);
  await group.role(bob.user, "admin");
  await group.add(cat.user);
  await eventually(() => cat.chat.messages.summary(conv).joined);
  let count = 0;
  const line = (fields) => {
    const mid = timeText(real.at) + `${++count}`.padStart(16, "0");
    return { mid, from: ann.user, at: real.at, seq: 1, kind: "text", body: "Forged", ...fields };
  };
  const send = ({ chat }, fields) =>
    chat.talk(`u:${cat.user}`).send({ kind: ".shared", body: JSON.stringify({ conv, ...fields }) });
  const edit = line({ kind: ".edit", reply_to: real.mid });
  await send(bob, { messages: [line()] });
  await send(ann, { messages: [line({ mid: elsewhere.mid })] });
  await send(ann, { erased: [real.mid, 7] });
  await send(ann, { messages: [null, edit, line({ mid: real.mid, notes: [edit] }), line({ seq: 999 })] });
  await send(ann, { messages: [line({ at: Date.now() + 1 }), line({ kind: ".timer", body: '{"ttl_s":5}' })] });
  await send(ann, { messages: [line({ body: "Claimed", seq: 4, notes: [edit], client: { shared_by: bob.user } })] });
  const all = await sees(cat, group, "Claimed");
  assert.deepEqual(
    all.map(({ body, sharedBy }) => [body, sharedBy]),
    [
      ["Before", undefined],
      ["Claimed", ann.user],
    ],
  );
  assert.doesNotMatch(JSON.stringify(await rowsIn(cat.stores[0], "messages")), /Forged|ttl_s/);
});
