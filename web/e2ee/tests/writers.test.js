// Tests of a bot that only writes, with a real node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryStore } from "../../client/rookery.js";
import { skip, start, until } from "../../client/tests/cluster.js";
import { enter, joinAsBot } from "../../tests/support/encrypted-clients.js";
import { eventually } from "../../tests/support/eventually.js";

const ALL = { from: "", to: ["\uffff"] };

const sees = ({ chat }, conv, text) => until(chat.talk(conv).messages, (all) => all.some(({ body }) => body === text));

/** Returns a store for keys, and all rows that were ever written to it. Each decrypted content passes there. */
function recordedStore() {
  const [store, rows] = [memoryStore(), []];
  const write = (changes) => {
    rows.push(...changes.map(({ row }) => row));
    return store.write(changes);
  };
  return { keyStore: { ...store, write }, rows };
}

test("with all its keys and all stored messages, a writer reads nothing of its group", { skip }, async (t) => {
  const cluster = await start(1);
  const [url] = cluster.urls;
  const clients = await Promise.all(["ann", "bob"].map((user) => enter(url, user)));
  t.after(async () => {
    for (const { chat } of clients) await chat.close();
    await cluster.stop();
  });
  const [ann, bob] = clients;
  const group = await ann.chat.createGroup("Family", ["bob"]);
  const { conv } = group;
  await group.send("wolpertinger before the bot");
  await ann.keys.setHistory(conv, true);

  // The bot is a member before it has a chain, and its admin has agreed to share the history.
  const { url: link } = await ann.chat.call("POST /v1/bots", { user: "cron" });
  await group.add("cron");
  await group.send("wolpertinger before its keys");
  const { keyStore, rows } = recordedStore();
  const bot = await joinAsBot(url, link, { keyStore });
  clients.push(bot);
  await bot.chat.talk(conv).send({ body: "disk full", spans: [] });
  for (const person of [ann, bob]) {
    await sees(person, conv, "disk full");
    await person.chat.talk(conv).send(`wolpertinger of ${person.user}`);
  }
  await sees(ann, conv, "wolpertinger of bob");
  const state = await until(ann.keys.state(conv), ({ bots }) => bots);
  assert.deepEqual([state.state, state.leftOut, state.bots], ["encrypted", [], { cron: "write" }]);
  assert.deepEqual(await ann.chat.call("GET /v1/groups/{group}/outdated", { group: conv.slice(2) }), { users: [] });

  const { messages } = await ann.chat.call("GET /v1/conversations/{conv}/messages", { conv, limit: 200 });
  const theirs = messages.filter(({ from }) => from !== "cron");
  assert.equal(theirs.filter(({ kind }) => kind === "mls").length, 4);
  for (const message of theirs) await assert.rejects(bot.keys.open(message), /no key/);

  const mids = theirs.map(({ mid }) => mid);
  const ask = (to, more = []) =>
    bot.chat.talk(to).send({ kind: ".missing", body: JSON.stringify({ mids: [...mids, ...more] }) });
  await ask(conv);
  for (const { user, chat } of [ann, bob]) {
    // The answer about a direct message shows that both questions are handled.
    const { mid } = await chat.talk("u:cron").send("for the bot");
    await ask(`u:${user}`, [mid]);
    await eventually(() => rows.some((row) => row?.kind === ".earlier" && row.body.includes(mid)));
  }
  await eventually(async () => !(await ann.keyStore.read("newcomers", ALL)).length);
  assert.doesNotMatch(JSON.stringify(rows), /wolpertinger|\.shared/);

  // A member without the keys of the writer's stream asks it directly.
  await bot.chat.talk(conv).send("still full");
  await sees(bob, conv, "still full");
  const groups = (await bob.keyStore.read("groups", ALL)).filter(({ stream }) => stream === `${conv}>cron`);
  await bob.keyStore.write(groups.map(({ stream, group: { id } }) => ({ table: "groups", key: [stream, id] })));
  const buttons = [[{ text: "Thanks", data: "ok" }]];
  await bot.chat.talk(conv).send({ body: "disk free", buttons });
  await until(bob.chat.talk(conv).messages, (all) => all.at(-1).unreadable);
  assert.deepEqual((await sees(bob, conv, "disk free")).at(-1).buttons, buttons);
});
