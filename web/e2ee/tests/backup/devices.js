// Devices with a backup on a real node, and a view of what that node stores.

import { allMessages } from "../../../client/search/archive.js";
import { memoryStore } from "../../../client/rookery.js";
import { isLive, open, until } from "../../../client/tests/cluster.js";
import { checkHead, openRoot, unwrapKey } from "../../backup/head.js";
import { RemoteFiles } from "../../backup/remote-files.js";
import { seedOf } from "../../recovery/spare-code.js";
import { deriveSpare } from "../../recovery/spare-key.js";
import { createCode, openSeal } from "../../seal.js";

export class Device {
  /** @type {Device[]} */
  static running = [];
  store = memoryStore();
  vault = memoryStore();
  theme;
  /** Open the chat and its encryption. A test can use those of another library. */
  open = open;
  openSeal = openSeal;

  constructor(url, user, code) {
    Object.assign(this, { url, user, code, conv: `u:${user}` });
    Device.running.push(this);
  }

  /** Starts without waiting for the connection. */
  launch() {
    const seal = {
      close: async (conv, content, cid) =>
        content.kind === ".state" ? content : this.encryption.close(conv, content, cid),
      open: (message) => this.encryption.open(message).catch(() => ({ kind: message.kind, body: "" })),
    };
    const settings = { theme: { get: () => this.theme, set: (value) => (this.theme = value) } };
    this.chat = this.open(this.url, this.user, { store: this.store, seal });
    this.encryption = this.openSeal(this.chat, this.vault, { settings });
  }

  async start() {
    this.launch();
    await isLive(this.chat);
    await until(this.encryption.device, ({ state }) => state !== "starting");
    this.name = this.chat.me.value.device;
    return this;
  }

  stop() {
    this.encryption.stop();
    return this.chat.close();
  }

  /** Adds a recovery code. */
  async protect() {
    this.code = await createCode();
    await this.encryption.addSpare({ code: this.code });
    await this.save();
    return this;
  }

  /** Signs in on another device, without approval. */
  another() {
    return new Device(this.url, this.user, this.code).start();
  }

  /** Returns a new device that has used the code, and has ended its reading. */
  async recovered() {
    const next = await this.another();
    await next.encryption.recover({ code: this.code });
    await next.reaches("saved", "failed", "locked");
    return next;
  }

  save(options) {
    return this.encryption.backUp(options);
  }

  reaches(...states) {
    return until(this.encryption.backup, ({ state }) => states.includes(state));
  }

  /** Waits for a message with this text. */
  async sees({ conv }, text) {
    const has = ({ body, mid }) => body === text && mid;
    return (await until(this.chat.talk(conv).messages, (all) => all.some(has))).find(has);
  }

  async messages({ conv }) {
    const all = [];
    for await (const message of allMessages(this.chat.talk(conv))) all.unshift(message);
    return all;
  }

  async texts(peer) {
    return (await this.messages(peer)).map(({ body }) => body);
  }

  /** Reads the backup from the node with the code. `text` has all lines. Rejects if a file is missing. */
  async inspect() {
    const { user, chat } = this;
    const served = await chat.call("GET /v1/backup", {});
    const { entries: chain } = await chat.call("GET /v1/users/{user}/devices", { user });
    const head = await checkHead(served.head, { user, chain });
    const { root, key } = await openRoot(head, [
      await unwrapKey(head, await deriveSpare(user, await seedOf(this.code))),
    ]);
    const files = new RemoteFiles(chat, new AbortController().signal);
    const load = async (part) => (await files.load(part)) ?? Promise.reject(new Error(`${part.id} is missing`));
    const segments = [...root.recent, ...(root.index ? JSON.parse(await load(root.index)).segments : [])];
    const texts = await Promise.all(segments.map(load));
    return { served, head, root, key, segments, texts, text: texts.join("") };
  }
}
