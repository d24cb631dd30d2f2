// Tests of `.erase-request` in the library. A client of the library plays the bot, so it can ask for any message.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { EraseRequests } from "../../client/leader/erase-requests.js";
import { timeText } from "../../client/model/row.js";
import { memoryStore } from "../../client/rookery.js";
import { skip, start, until } from "../../client/tests/cluster.js";
import { enter, joinAsBot } from "../support/encrypted-clients.js";
import { eventually } from "../support/eventually.js";

let cluster;
before(async () => (cluster = !skip && (await start(1))));
after(() => cluster && cluster.stop());

const requestFor = ({ mid }) => ({ kind: ".erase-request", body: JSON.stringify({ mid }) });
const storedKeys = ({ tables }) => [...tables.self.keys()].filter((key) => key.startsWith("erase-requests"));

test("only a bot can ask, only for its own direct chat, and a request outlasts a reload", { skip }, async (t) => {
  const stores = { store: memoryStore(), keyStore: memoryStore() };
  let ann = await enter(cluster.urls, "ann", stores);
  const bob = await enter(cluster.urls, "bob");
  const { conv: group } = await ann.chat.createGroup("Family", ["bob"]);
  const { url } = await ann.chat.call("POST /v1/bots", { user: "form", access: "read", groups: [group.slice(2)] });
  const bot = await joinAsBot(cluster.urls, url);
  t.after(() => Promise.all([ann, bob, bot].map(({ chat }) => chat.close())));
  const sent = [];
  for (const conv of ["u:bob", group, "u:form", "u:form"]) sent.push(await ann.chat.talk(conv).send("text"));
  const [toBob, toGroup, kept, password] = sent;
  await ann.chat.close();

  await bob.chat.talk("u:ann").send(requestFor(toBob));
  for (const message of [toGroup, kept]) await bot.chat.talk(group).send(requestFor(message));
  await bot.chat.call("POST /v1/messages", { to: "u:ann", cid: "clear", ...requestFor(kept) });
  const direct = bot.chat.talk("u:ann");
  for (const body of ["null", '{"mid":7}', "{"]) await direct.send({ kind: ".erase-request", body });
  for (const message of [toBob, toGroup, await direct.send("own"), password]) await direct.send(requestFor(message));

  // The first page ends before a node has answered.
  const asked = new Set();
  const prepare = (chat) => {
    const request = chat.requestWithRetry.bind(chat);
    chat.requestWithRetry = (op, d) => {
      if (op !== "erase") return request(op, d);
      asked.add(d.mid);
      return Promise.reject({ retry: true });
    };
  };
  ann = await enter(cluster.urls, "ann", { ...stores, prepare });
  await eventually(() => asked.has(password.mid) && `${storedKeys(ann.chat)}` === "erase-requests u:form");
  assert.deepEqual([...asked], [password.mid]);
  await ann.chat.close();
  ann = await enter(cluster.urls, "ann", stores);
  const shown = await until(ann.chat.talk("u:form").messages, (all) => all.some(({ erased }) => erased));
  assert.deepEqual(
    shown.map(({ body, erased }) => erased || body),
    ["text", true, "own"],
  );
});

test("a request waits for its message, and counts only if that is fresh", async () => {
  const [self, rows, erased] = [new Map(), new Map(), []];
  const commit = (changes) => changes.forEach(({ key, row }) => (row ? self.set(key, row) : self.delete(key)));
  const chat = {
    user: "ann",
    data: { tables: { self }, commit },
    link: { value: { state: "live" } },
    messages: { find: async (_, mid) => rows.get(mid) },
    emit: (_event, _conv, waitFor) => waitFor(Promise.resolve({ form: "read" })),
    requestWithRetry: async (_, { mid }) => erased.push(mid),
  };
  const requests = new EraseRequests(chat, new AbortController().signal);
  const at = Date.now();
  const [old, fresh] = [49, 47].map((hours) => timeText(at - hours * 3_600_000).padEnd(26, "0"));
  commit(
    requests.changesFor(
      [old, fresh].map((mid) => ({ d: { ...requestFor({ mid }), conv: "u:form", from: "form", at } })),
    ),
  );
  requests.run();
  await new Promise(setImmediate);
  for (const mid of [old, fresh]) rows.set(mid, { conv: "u:form", mid, from: "ann", kind: "text" });
  requests.changed([...rows.values()].map((row) => ({ table: "messages", row })));
  await eventually(() => !self.size);
  assert.deepEqual(erased, [fresh]);
});
