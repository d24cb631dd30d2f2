// World of a story about pushes: Bob with a phone and a desktop, the people who write to him, and a real node.
//
// The node's own pushes take real time, so the world makes them: one for each message that the phone's tab does not take.
// That is the most that a node sends. The tests in `actors/src/shard/leader/push` cover those that it leaves out.

import { createECDH, randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { Agent, createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Nodes } from "../../client/network/http.js";
import { isLive, open, start } from "../../client/tests/cluster.js";
import { eventually } from "../support/eventually.js";
import { Clock } from "../walk/clock.js";
import { NodeClock, leadOf } from "../walk/node-clock.js";
import { Judge } from "./judge.js";
import { Phone } from "./phone.js";
import { PLATFORMS, PushService, Tray } from "./platforms.js";

const PASSWORD = "correct horse";
const [FRIENDS, STRANGER] = [["ann", "mum", "cem"], "eve"];

/** Node that all stories of a process share, with the senders. Its pushes go to a service that drops them. `seed` chooses the date. */
export async function startNode(seed = undefined) {
  const [pages, lead] = [await mkdtemp(join(tmpdir(), "rookery-pushes-")), leadOf(seed)];
  const { env } = await NodeClock.create(pages, lead);
  const sink = createServer((_, response) => response.writeHead(201, { connection: "close" }).end());
  await once(sink.listen(0, "127.0.0.1"), "listening");
  const address = `http://127.0.0.1:${sink.address().port}`;
  const cluster = await start(1, `[push]\nweb_hosts = ["${address}"]`, { url: "", pages, shards: 2, env });
  const nodes = new Nodes(cluster.urls[0]);
  const tokens = {};
  for (const user of [...FRIENDS, STRANGER])
    tokens[user] = (await nodes.call("POST /v1/register", { user, password: PASSWORD })).token;
  const keys = {
    p256dh: createECDH("prime256v1").generateKeys("base64url"),
    auth: randomBytes(16).toString("base64url"),
  };
  const stop = async () => {
    await cluster.stop();
    sink.close();
    await rm(pages, { recursive: true });
  };
  return { nodes, tokens, lead, subscription: { endpoint: `${address}/phone`, keys }, stories: 0, stop };
}

export class World {
  agent = new Agent({ keepAlive: true });
  judge = new Judge(this);
  stranger = `u:${STRANGER}`;
  /** Uncaught errors of the scripts. */
  errors = [];
  story = [];
  /** Whether the push service reaches the phone. */
  isConnected = true;
  #node;

  /** `below` returns a seeded number. */
  constructor(node, scripts, platform, below) {
    this.#node = node;
    this.clock = new Clock(node.lead);
    [this.url] = node.nodes.urls;
    this.subscription = node.subscription;
    this.user = `bob${++node.stories}`;
    this.login = { user: this.user, password: PASSWORD };
    this.service = new PushService(PLATFORMS[platform], below);
    this.tray = new Tray(PLATFORMS[platform], this.clock, (...given) => this.judge.shown(...given));
    this.phone = new Phone(this, scripts, this.tray);
  }

  async start() {
    this.desktop = open(this.url, this.user);
    await isLive(this.desktop);
    for (const user of FRIENDS) await this.desktop.call("PUT /v1/contacts/{user}", { user });
    const groups = await Promise.all(["Club", "Choir"].map((title) => this.desktop.createGroup(title, FRIENDS)));
    this.groups = groups.map(({ conv }) => conv);
    this.convs = [...FRIENDS.map((user) => `u:${user}`), ...this.groups];
    this.questions = new Map(await Promise.all(groups.map(async (it) => [it.conv, (await it.send("Who comes?")).mid])));
    await this.visit();
    await this.leave();
  }

  async stop() {
    this.phone.close();
    this.desktop?.close();
    this.clock.stop();
    this.agent.destroy();
  }

  log(line) {
    this.story.push(`    ${line}`);
  }

  /** The judge reads no frames. */
  received() {}

  #call(user, call, given) {
    return this.#node.nodes.call(call, given, this.#node.tokens[user]);
  }

  /** Sends texts to a chat, and their pushes to the service. `concern` is `"mention"` or `"reply"`, for the first one. */
  async write(conv, count = 1, concern = undefined) {
    const { judge, user } = this;
    const from = conv[0] === "u" ? conv.slice(2) : FRIENDS[judge.messages.length % FRIENDS.length];
    const fields = { mention: { client: { mentions: [user] } }, reply: { reply_to: this.questions.get(conv) } };
    const added = [];
    for (let index = 0; index < count; index++) {
      const word = `word~${judge.messages.length}~`;
      const message = { conv, from, word, n: Infinity, isMention: !index && !!concern };
      message.isDue = judge.passesMute(message);
      // An open tab can announce it before its sender has the answer.
      judge.messages.push(message);
      const given = {
        to: conv[0] === "u" ? `u:${user}` : conv,
        cid: `${user}-${judge.messages.length}`,
        kind: "text",
        body: word,
      };
      const { mid } = await this.#call(from, "POST /v1/messages", { ...given, ...(!index && fields[concern]) });
      added.push(Object.assign(message, { mid }));
    }
    const page = await eventually(async () => {
      const { messages } = await this.desktop.call("GET /v1/conversations/{conv}/messages", { conv, limit: 200 });
      return messages.some(({ mid }) => mid === added.at(-1).mid) && messages;
    });
    for (const message of added) {
      const { n, seq, at } = page.find(({ mid }) => mid === message.mid);
      Object.assign(message, { n, seq });
      const unread = judge.unreadIn(conv).filter((each) => each.n <= n).length;
      if (message.isDue) this.service.send({ user, conv, kind: "message", n, unread, since_ms: at });
    }
  }

  /** Hands the stored pushes to the worker, if the phone is connected. */
  async deliver() {
    const { judge, phone, tray } = this;
    const pushes = this.isConnected ? this.service.take() : [];
    const handle = async (push) => {
      this.log(`push for entry ${push.n}`);
      const [before, closable] = [tray.count, tray.visible.filter((each) => tray.isClosable(each))];
      judge.pushes.push(push);
      await phone.tellWorker("push", { data: { json: () => push } });
      judge.pushes.splice(judge.pushes.indexOf(push), 1);
      judge.pushed(before);
      if (tray.platform.endsWorker) phone.endWorker();
      if (phone.isOffline) return;
      judge.looked();
      judge.tidied(closable);
    };
    if (tray.platform.isConcurrent) await Promise.all(pushes.map(handle));
    else for (const push of pushes) await handle(push);
  }

  /** Waits until the phone's tab has all that the node has. */
  async caughtUp() {
    const { chat } = this.phone.page;
    const { n } = await this.desktop.call("GET /v1/conversations", { limit: 1 });
    await eventually(() => chat.link.value.state === "live" && chat.data.position?.n >= n);
    await this.clock.calm();
  }

  /** Opens the chat on the phone, or brings it to the front. */
  async visit() {
    this.phone.page?.setHidden(false);
    if (!this.phone.page) this.phone.open();
    await this.caughtUp();
    this.judge.visited();
  }

  /** Puts the phone's tab into the background. */
  async hide() {
    this.phone.page.setHidden(true);
    await this.clock.calm();
  }

  async leave() {
    await this.hide();
    this.phone.page.close();
  }

  /** Marks the messages of a chat as read, up to one of them. */
  async read({ conv, seq, n }) {
    await this.desktop.ask("read", { conv, seq });
    for (const each of this.judge.messages) each.isRead ||= each.conv === conv && each.n <= n;
  }

  async erase(message) {
    const { from, mid } = message;
    await this.#call(from, "DELETE /v1/messages/{mid}", { mid, everyone: "true" });
    await eventually(async () => (await this.desktop.call("GET /v1/messages/{mid}", { mid })).erased);
    message.isErased = true;
  }

  /** Mutes a chat on the desktop, as the web chat does. `mute` is `"all"`, `"others"` or nothing. */
  async mute(conv, mute) {
    const mutedUntil = mute ? 4e12 : 0;
    await this.desktop.talk(conv).set({ mutedUntil, mutedExcept: mute === "others" ? "mentions" : "nothing" });
    await eventually(() => !this.desktop.tables.outbox.size);
    const changes = { until: { [conv]: mutedUntil }, except_mentions: mute === "others" ? [conv] : [] };
    await this.desktop.call("PATCH /v1/push/mutes", changes);
    this.judge.mutes.set(conv, mute);
  }
}
