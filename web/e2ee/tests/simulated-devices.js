// Simulated devices, and a small node for them: the key directory over HTTP, and the messages in their order.

import { createHash } from "node:crypto";
import { createServer } from "node:http";
import { Nodes } from "../../client/network/http.js";
import { live } from "../../client/live.js";
import { MessageStore } from "../../client/messages/store.js";
import { memoryStore } from "../../client/rookery.js";
import { StorageState } from "../../client/storage/availability.js";
import { Data } from "../../client/storage/data.js";
import { eventually } from "../../tests/support/eventually.js";
import { createKeys, nextEntry, sign } from "../device-chain.js";
import { createPackage } from "../mls.js";
import { openSeal } from "../seal.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @typedef {{ kind: string, body: string }} Content */
/** @typedef {Content & { from: string, to: Conv, cid?: string, mid: string, at: number }} Sent */

/**
 * Returns the device chain and the key packages of a user, as clients on these devices would make them.
 *
 * @param {string} user @param {number} count Number of devices.
 */
export async function enrol(user, count) {
  /** @type {string[]} */
  const chain = [];
  /** @type {{ device: string, packages: string[] }[]} */
  const devices = [];
  const first = await createKeys();
  for (let i = 0; i < count; i++) {
    const [device, keys] = [`device-${i}`, i ? await createKeys() : first];
    const entry = await sign(await nextEntry(user, chain, { add: device, key: keys.publicKey }), device, keys);
    chain.push(i ? await sign(entry, "device-0", first) : entry);
    const packages = await Promise.all([1, 2].map(() => createPackage(`${user}/${device}`, keys, Date.now())));
    devices.push({ device, packages: packages.map(({ value }) => value) });
  }
  return { chain, devices };
}

/** Node whose answers a test can change: `node.lie`. */
export class Node {
  /** @type {Map<string, string[]>} */
  chains = new Map();
  /** Key packages, by `USER/DEVICE`. @type {Map<string, { single: string[], last: string, long?: string }>} */
  packages = new Map();
  /** Members of groups. The first one is the admin. @type {Map<string, string[]>} */
  groups = new Map();
  /** @type {Sent[]} */
  messages = [];
  /** Devices that are signed in, as `USER/DEVICE`. @type {Set<string>} */
  devices = new Set();
  /** Uploaded files by their ids. @type {Map<string, Buffer>} */
  files = new Map();
  /** Clock of the cluster. */
  now = () => Date.now();
  /** Whether the cluster has the level for long-lived key packages. */
  takesLong = true;
  /** Most users that an answer to a batch has. With 0, each batch is too large. */
  batchSize = 256;
  /** Calls that have arrived. @type {string[]} */
  calls = [];
  /** Changes an answer. @type {(call: string, answer: any) => any} */
  lie = (_, answer) => answer;
  #server = createServer(async (request, response) => {
    const { method, url = "", headers } = request;
    /** @type {Buffer[]} */
    const parts = [];
    for await (const part of request) parts.push(part);
    const bytes = Buffer.concat(parts);
    const path = decodeURIComponent(url).replace(/\?.*/, "");
    const me = (headers.authorization ?? "").replace("Bearer ", "");
    const isJson = headers["content-type"] === "application/json";
    this.calls.push(`${method} ${path}`);
    const answer = this.lie(
      `${method} ${path}`,
      this.#answer(`${method} ${path}`, isJson ? JSON.parse(`${bytes}`) : bytes, me),
    );
    const type = answer.headers ? "application/octet-stream" : "application/json";
    response.writeHead(answer.code ? 400 : 200, { "content-type": type, ...answer.headers });
    response.end(answer.headers ? answer.file : JSON.stringify(answer.code ? { retry: false, ...answer } : answer));
  });

  async start() {
    await new Promise((resolve) => this.#server.listen(0, "127.0.0.1", () => resolve(undefined)));
    return this;
  }

  get url() {
    return `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (this.#server.address()).port}`;
  }

  /** @param {string} call @param {any} given @param {string} me @returns {any} */
  #answer(call, given, me) {
    const [user, device] = me.split("/");
    const [, name = "", part] = /^\w+ \/v1\/(?:users|groups|devices)\/([^/]+)(\/.+)?$/.exec(call) ?? [];
    if (call === "POST /v1/messages") return this.send(user, given);
    if (call === "POST /v1/chains" || call === "POST /v1/keys") return this.#batch(call, given, me);
    if (call === "GET /v1/spares") return { enabled: false, spares: [] };
    if (call === "GET /v1/devices")
      return {
        devices: [...this.devices]
          .filter((id) => id.startsWith(`${user}/`))
          .map((id) => ({ device: id.split("/")[1] })),
      };
    if (call === `GET /v1/devices/${device}/keys`) {
      const { single = [], last, long } = this.packages.get(me) ?? {};
      return {
        single: single.length,
        last: !!last,
        long: this.takesLong ? !!long : undefined,
        server_time_ms: this.now(),
      };
    }
    if (call === "POST /v1/devices") return this.#append(user, given.entry);
    if (call === `PUT /v1/devices/${device}/keys`) {
      if (given.long && !this.takesLong) return { code: "unavailable" };
      return this.#active(user).has(device) ? this.packages.set(me, given) && {} : { code: "conflict" };
    }
    if (call.startsWith("GET /v1/groups/"))
      return { members: this.groups.get(`g:${name}`)?.map((user, i) => ({ user, role: i ? "member" : "admin" })) };
    if (part === "/devices") return { entries: this.chains.get(name) ?? [] };
    if (part === "/keys") {
      const ids = [...this.#active(name)]
        .map((each) => `${name}/${each}`)
        .filter((id) => id !== me && this.packages.has(id));
      const keys = ids.map((id) => {
        const { single, last, long } = this.packages.get(id) ?? {};
        return { device: id.split("/")[1], package: single?.shift() ?? last, long };
      });
      return { keys, server_time_ms: this.now() };
    }
    return this.#file(call, given) ?? { code: "bad_request", message: call };
  }

  /** @param {string} call @param {{ users: string[], known?: string[] }} given @param {string} me @returns {object} */
  #batch(call, { users, known }, me) {
    if (!this.batchSize) return { code: "too_large" };
    const [now, later] = [users.slice(0, this.batchSize), users.slice(this.batchSize)];
    if (call === "POST /v1/keys") {
      const taken = now.map((user) => ({ user, ...this.#answer(`POST /v1/users/${user}/keys`, {}, me) }));
      return { users: taken, later, server_time_ms: this.now() };
    }
    const isKnown = (entry = "") => known?.includes(createHash("sha256").update(entry).digest("hex"));
    const chains = now.map((user) => ({ user, entries: this.chains.get(user) ?? [] }));
    return { chains: chains.filter(({ entries }) => !isKnown(entries.at(-1))), later };
  }

  /** Stores a file that arrives in one request, and returns it. @param {string} call @param {Buffer} bytes */
  #file(call, bytes) {
    const id = call.split("/").at(-1) ?? "";
    if (call === "GET /v1/media") return { url: this.url, size_max: 2 ** 30, keep_ms: 2 ** 40 };
    if (call === "POST /v1/uploads") return { headers: { location: `${this.url}/v1/uploads/file-${this.files.size}` } };
    if (call.startsWith("PATCH /v1/uploads/")) {
      this.files.set(id, bytes);
      return { headers: { "media-id": id } };
    }
    if (call.startsWith("GET /v1/media/"))
      return this.files.has(id) ? { headers: {}, file: this.files.get(id) } : { code: "not_found" };
  }

  /** Devices that the chain of a user has added and not removed. @param {string} user */
  #active(user) {
    /** @type {Set<string>} */
    const active = new Set();
    for (const entry of this.chains.get(user) ?? []) {
      const [, verb, device] = /\n(add|remove) (\S+)/.exec(entry) ?? [];
      if (verb === "add") active.add(device);
      else active.delete(device);
    }
    return active;
  }

  /** @param {string} user @param {string} entry */
  #append(user, entry) {
    const chain = this.chains.get(user) ?? [];
    const n = Number(/\nn (\d+)\n/.exec(entry)?.[1]);
    if (n !== 1 && n !== chain.length + 1) return { code: "conflict" };
    if (n === 1 && chain.length && entry.includes(`before ${"0".repeat(64)}`)) return { code: "conflict" };
    this.chains.set(user, n === 1 ? [entry] : [...chain, entry]);
    return {};
  }

  /** @param {string} from @param {Content & { to: Conv, cid?: string }} message */
  send(from, { to, kind, body, cid }) {
    const old = cid && this.messages.find((message) => message.from === from && message.cid === cid);
    const message = old || { from, to, kind, body, cid, mid: `M${this.messages.length}`, at: this.now() };
    if (!old) this.messages.push(message);
    return { mid: message.mid };
  }

  stop() {
    this.#server.closeAllConnections();
    this.#server.close();
  }
}

/** Device of a user: the parts of a chat that the encryption uses. */
export class Device {
  /** Whether the user hides the online status, and has accepted nobody. */
  isHidden = false;
  link = live(/** @type {any} */ ({ state: "live" }));
  storageState = new StorageState({ post() {} });
  /** Number of messages that this device has handled. */
  #received = 0;
  #isStopped = false;
  /** Messages that the chat has stored. */
  data = new Data(memoryStore());
  stored = new MessageStore(this.data, this);
  /** Encrypted bodies that this device has sent. */
  #own = new Set();
  /** Listeners for the events of the chat. @type {Record<string, (value: any) => unknown>} */
  listeners = {};

  /**
   * @param {Node} node @param {string} user @param {string} device @param {import("../../client/rookery.js").Store} [store]
   * @param {import("../seal.js").SealOptions & { sizeLimits?: import("../group-size.js").SizeLimits }} [options]
   */
  constructor(node, user, device, store = memoryStore(), options = {}) {
    this.node = node;
    this.user = user;
    this.store = store;
    this.me = live(/** @type {any} */ ({ user, device }));
    node.devices.add(`${user}/${device}`);
    const nodes = new Nodes(node.url);
    this.nodes = nodes;
    const main = { read: async () => (this.me.peek() ? [1] : []) };
    /** @type {any} */
    this.call = (/** @type {any} */ call, /** @type {any} */ given) =>
      nodes.call(call, given, `${user}/${device}`).catch((error) => {
        // As with a closed chat, the encryption must not repeat the call.
        throw this.#isStopped ? new Error("the device has stopped") : error;
      });
    /** @type {any} */
    const chat = {
      me: this.me,
      user,
      link: this.link,
      storageState: this.storageState,
      name: "test",
      options: { store: main },
      data: this.data,
      messages: this.stored,
      history: { fetch: async () => ({ rows: [], more: false }) },
      ready: Promise.resolve(),
      nodes,
      session: { withToken: (/** @type {(token: string) => unknown} */ act) => act(`${user}/${device}`) },
      on: (/** @type {string} */ event, /** @type {(value: any) => unknown} */ listener) => {
        this.listeners[event] = listener;
        return () => {};
      },
      talk: (/** @type {Conv} */ conv) => ({
        changes: `${node.groups.size} ${node.groups.get(conv)}`,
        send: async (/** @type {Content} */ content) =>
          node.send(user, { to: conv, ...(await this.seal.close(conv, content)) }),
      }),
      call: this.call,
      privacyState: { load: () => this.loadPrivacy() },
      requests: { allowsAutomaticMessage: async () => !this.isHidden },
    };
    this.seal = openSeal(chat, store, options);
  }

  /** Stands for the requests for the privacy settings. A test can replace it. */
  async loadPrivacy() {}

  /** Encrypts and sends a text. @param {Conv} to @param {string} body */
  async send(to, body) {
    const sealed = await this.seal.close(to, { kind: "text", body });
    this.#own.add(sealed.body);
    this.node.send(this.user, { to, ...sealed });
    return sealed;
  }

  /** Messages for this user, as the nodes deliver them. */
  get messages() {
    return this.node.messages
      .filter(
        ({ from, to }) =>
          from === this.user || to === `u:${this.user}` || this.node.groups.get(to)?.includes(this.user),
      )
      .map(({ to, ...message }) => ({ ...message, conv: to === `u:${this.user}` ? `u:${message.from}` : to }));
  }

  /** Opens all messages that have arrived, and returns the texts. Unreadable ones become `?`. */
  async receive() {
    const messages = this.messages.slice(this.#received);
    this.#received += messages.length;
    /** @type {string[]} */
    const texts = [];
    for (const message of messages) {
      const content = await this.seal.open(/** @type {any} */ (message)).catch(() => ({ ...message, body: "?" }));
      if (content && content.kind[0] !== "." && !this.#own.has(message.body)) texts.push(content.body);
    }
    return texts;
  }

  /** Waits for a state of this device. @param {string} state */
  async is(state) {
    await eventually(() => this.seal.device.value.state === state);
    return this;
  }

  stop() {
    this.#isStopped = true;
    this.seal.stop();
  }
}

/** Waits for the request of a new device. @param {Device} device */
export const asked = (device) =>
  eventually(async () => {
    await device.receive();
    return device.seal.requests.value.length;
  });

/** Starts a node, and returns functions that add devices. All stop with the test. @param {import("node:test").TestContext} t */
export async function startDevices(t) {
  const node = await new Node().start();
  /** @type {Device[]} */
  const devices = [];
  t.after(() => {
    for (const device of devices) device.stop();
    node.stop();
  });
  /** @param {string} user @param {string} name @param {Device["store"]} [store] @param {import("../seal.js").SealOptions & { sizeLimits?: import("../group-size.js").SizeLimits }} [options] */
  const enter = (user, name, store, options) => {
    const device = new Device(node, user, name, store, options);
    devices.push(device);
    return device;
  };
  return {
    node,
    enter,
    /** Adds a visitor of a public account. @param {string} user @param {string} name */
    visitor: (user, name) => enter(user, name, undefined, { isPublic: () => true }),
    /** Adds a device that another one approves. @param {Device} old @param {string} name */
    async join(old, name) {
      const device = await enter(old.user, name).is("waiting");
      await asked(old);
      await old.seal.approve(name, device.seal.device.value.digits ?? "");
      return device.is("active");
    },
    /** Lets all devices open what has arrived. */
    async receive() {
      for (const device of devices) await device.receive();
    },
  };
}
