// Tests of actions without a connection, with a real node: each one waits in the outbox, or is refused within seconds.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import WebSocket from "ws";
import { eventually } from "../../tests/support/eventually.js";
import { RELEASES } from "../../tests/upgrades/recordings.js";
import { lacks, withSources } from "../../tests/upgrades/released-sources.js";
import { live } from "../live.js";
import { untilLive } from "../network/outage.js";
import { memoryStore, openChat } from "../rookery.js";
import { isLive, skip, start, until } from "./cluster.js";

const RELEASE = RELEASES.at(-1).commit;

let cluster;
before(async () => (cluster = skip ? undefined : await start(1)));
after(() => cluster?.stop());

/** Device of a new user, with a store that lasts and a socket that the test can cut. */
class Device {
  user = `u-${crypto.randomUUID()}`;
  store = memoryStore();
  isCut = false;
  /** Called with each frame. With `true`, the frame and its socket are lost. */
  loses = () => false;

  constructor(t) {
    t.after(() => this.chat.close());
    this.open();
  }

  open(open = openChat) {
    const device = this;
    class Socket extends WebSocket {
      constructor(...given) {
        if (device.isCut) throw new Error("no network");
        super(...given);
        device.socket = this;
      }
      send(text) {
        if (device.loses(JSON.parse(text))) this.terminate();
        else super.send(text);
      }
    }
    const login = { user: this.user, password: "correct horse", register: true };
    this.chat = open({ url: cluster.urls[0], WebSocket: Socket, store: this.store, login });
  }

  async restart(open) {
    await this.chat.data.idle;
    await this.chat.close();
    this.open(open);
  }

  async cut() {
    this.isCut = true;
    this.socket.terminate();
    await until(this.chat.link, ({ retryAt }) => retryAt);
  }

  async connect() {
    this.isCut = false;
    this.chat.reconnect();
    await isLive(this.chat);
  }

  /** Waits until the last message of a conversation fulfils a condition, and returns it. */
  async shows(conv, isWanted) {
    const lastOf = (all) => all.findLast(({ change }) => !change);
    return lastOf(await until(this.chat.talk(conv).messages, (all) => lastOf(all) && isWanted(lastOf(all))));
  }
}

/** Returns two admins of a group, and the message of one of them as Ann sees it. */
async function scene(t, author = "ann") {
  const people = { ann: new Device(t), bob: new Device(t) };
  const { ann, bob } = people;
  await Promise.all([ann.chat, bob.chat].map(isLive));
  const group = await bob.chat.createGroup("Lake", [ann.user]);
  await group.role(ann.user, "admin");
  const { conv } = group;
  await people[author].chat.talk(conv).send("regretted");
  return { ann, bob, group, conv, message: await ann.shows(conv, ({ mid }) => mid) };
}

test("an erasure shows that it waits, hides the pin, and outlasts a restart", { skip }, async (t) => {
  const { ann, bob, conv, message } = await scene(t);
  const talk = ann.chat.talk(conv);
  await talk.pin(message, true);
  await until(talk.pins, ({ length }) => length);
  await ann.cut();
  const closed = assert.rejects(talk.erase(message), { reasonCode: "closed" });
  const waits = ({ erased, erasure, body }) => erased && erasure === "waiting" && !body;
  await ann.shows(conv, waits);
  await until(talk.pins, ({ length }) => !length);
  assert.ok(waits(ann.chat.conversations.value[0].last));
  await assert.rejects(ann.chat.signOut(), { reasonCode: "unsent_messages" });

  await ann.restart();
  await closed;
  await ann.shows(conv, waits);
  await ann.connect();
  await bob.shows(conv, ({ erased }) => erased);
  await ann.shows(conv, ({ erased, erasure }) => erased && !erasure);
});

test("an edit shows that it waits", { skip }, async (t) => {
  const { ann, conv, message } = await scene(t);
  await ann.cut();
  void ann.chat.talk(conv).edit(message, "reworded");
  await ann.shows(conv, ({ body, editWaits }) => body === "reworded" && editWaits);
  await ann.connect();
  await ann.shows(conv, ({ body, editWaits }) => body === "reworded" && !editWaits);
});

test("`erase` ends with the answer of a node, and a refused message returns with a mark", { skip }, async (t) => {
  const { ann, group, conv, message } = await scene(t, "bob");
  const undone = new Promise((resolve) => ann.chat.on("undone", (...given) => resolve(given)));
  await ann.cut();
  const refused = assert.rejects(ann.chat.talk(conv).erase(message), { code: "forbidden", reasonCode: "not_erased" });
  await group.role(ann.user, "member");
  await ann.connect();
  await refused;
  assert.equal((await undone)[0], conv);
  await ann.restart();
  await ann.shows(conv, ({ body, erasure }) => body === "regretted" && erasure === "refused");

  const talk = ann.chat.talk(conv);
  await assert.rejects(talk.erase({ mid: `${message.mid.slice(0, 10)}${"0".repeat(16)}` }), { code: "not_found" });
  await group.role(ann.user, "admin");
  await talk.erase(message);
  assert.equal((await ann.chat.call("GET /v1/messages/{mid}", { mid: message.mid })).erased, true);
  await ann.shows(conv, ({ erased, erasure }) => erased && !erasure);
});

test("the previous release carries out a waiting erasure", { skip: skip || lacks(RELEASE) }, async (t) => {
  const { ann, bob, conv, message } = await scene(t);
  await ann.cut();
  void ann.chat.talk(conv).erase(message);
  await ann.shows(conv, ({ erasure }) => erasure);
  await withSources(RELEASE, ["client", "package.json"], async (folder) => {
    await ann.restart((await import(`${folder}/client/rookery.js`)).openChat);
    const sent = [];
    ann.loses = ({ op, d }) => void (op === "send" && sent.push(d.body));
    await ann.connect();
    await bob.shows(conv, ({ erased }) => erased);
    await ann.chat.talk(conv).send("next");
    assert.deepEqual(sent, ["next"]);
  });
});

test("an action that needs a node is refused within seconds, and never sent later", { skip }, async (t) => {
  const { ann, bob, conv } = await scene(t);
  const { chat } = ann;
  const talk = chat.talk(conv);
  // The first action loses the connection on its way.
  ann.loses = ({ op }) => (ann.isCut = op === "group.leave");
  const actions = [talk.leave()];
  await until(chat.link, ({ retryAt }) => retryAt);
  // This network drops all packets.
  const hang = (_, { signal }) => new Promise((_, reject) => signal.addEventListener("abort", reject));
  const fetch = t.mock.method(globalThis, "fetch", hang).mock;
  const start = Date.now();
  actions.push(talk.update({ title: "Sea" }), talk.remove(bob.user), talk.link(), talk.link(true, { days: 1 }));
  actions.push(chat.block(bob.user), chat.settings({ lastSeen: "nobody" }), chat.profile({ name: "Ann" }));
  actions.push(chat.joinGroup("secret"), chat.ask("blocked", {}), chat.logoutOthers());
  await Promise.all(actions.map((action) => assert.rejects(action, { code: "unavailable", retry: true })));
  assert.ok(Date.now() - start < 15_000);

  fetch.restore();
  const sent = [];
  ann.loses = ({ op }) => void sent.push(op);
  await ann.connect();
  await talk.send("back");
  assert.doesNotMatch(sent.join(" "), /group\.(?!info)|\bblock\b|\bprofile\b/);
});

test("an action outlasts a short interruption", { skip }, async (t) => {
  const { ann, group, conv } = await scene(t);
  let losses = 1;
  ann.loses = ({ op }) => op === "group.update" && losses-- > 0;
  await ann.chat.talk(conv).update({ title: "Sea" });
  await ann.cut();
  ann.isCut = false;
  await ann.chat.talk(conv).update({ status: "Calm" });
  await eventually(() => group.group.value.title === "Sea" && group.group.value.status === "Calm");
});

test("an action is sent although a full store holds up the catch-up", { skip }, async (t) => {
  const { ann, group, conv } = await scene(t);
  await ann.cut();
  await group.send("missed");
  await until(group.messages, (all) => all.some(({ body, mid }) => body === "missed" && mid));
  const full = t.mock.method(ann.store, "write", () => Promise.reject(new DOMException("", "QuotaExceededError"))).mock;
  t.mock.method(console, "warn", () => {});
  ann.isCut = false;
  ann.chat.reconnect();
  await until(ann.chat.link, ({ state }) => state === "catching-up");
  const updating = ann.chat.talk(conv).update({ title: "Sea" });
  await eventually(() => group.group.value.title === "Sea");
  assert.equal(ann.chat.link.value.state, "catching-up");
  full.restore();
  await updating;
});

test("an action that has waited for a catch-up outlasts the change to another node", async ({ mock }) => {
  mock.timers.enable({ apis: ["Date"] });
  const link = live({ state: "catching-up" });
  const waiting = untilLive({ link });
  mock.timers.tick(3_000);
  link.set({ state: "connecting", retryAt: Date.now() });
  link.set({ state: "live" });
  await assert.doesNotReject(waiting);
});
