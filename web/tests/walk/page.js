// Globals of a tab in a walk. All that a tab waits for passes `Tab.work` or `Tab.deliver`, so a closed or frozen tab does nothing.

import { once } from "node:events";
import { request } from "node:http";
import { finished } from "node:stream/promises";
import { setImmediate as turn } from "node:timers/promises";
import Socket from "ws";
import { routeOf } from "./delays.js";
import { IDBKeyRange, webStorage } from "./disk.js";
import { silence } from "./proxy.js";

export function globalsOf(tab) {
  const { device, world } = tab;
  const { clock } = world;
  const timer =
    (repeats) =>
    (call, ms, ...given) =>
      tab.startTimer(() => call(...given), ms, repeats);
  const log = (...parts) => world.log(`${device.name}: ${parts.map((part) => part?.stack ?? part).join(" ")}`);
  return {
    AbortController,
    AbortSignal,
    Blob,
    Math,
    addEventListener: (type, listener) => tab.events.addEventListener(type, listener),
    setTimeout: timer(false),
    setInterval: timer(true),
    clearTimeout: clock.cancel,
    clearInterval: clock.cancel,
    Date: class extends Date {
      static now = clock.now;
      constructor(...given) {
        super(...(given.length ? given : [clock.now()]));
      }
    },
    performance: { now: clock.elapsed },
    console: { warn: log, error: log, debug() {} },
    reportError: (error) => world.errors.push(error),
    crypto: cryptoOf(tab),
    fetch: (url, options) => fetchThroughProxy(tab, url, options),
    WebSocket: socketOf(tab),
    BroadcastChannel: channelOf(tab),
    navigator: { locks: device.locks.for(tab), storage: { estimate: async () => ({ quota: 2 ** 30 }) } },
    indexedDB: device.disk.indexedDbFor(tab),
    IDBKeyRange,
    localStorage: device.disk.localStorage,
    sessionStorage: webStorage(),
  };
}

function cryptoOf(tab) {
  const methods = Object.entries(tab.device.subtle).map(([name, run]) => [name, (...given) => tab.work(run(...given))]);
  return { subtle: Object.fromEntries(methods), getRandomValues: (bytes) => crypto.getRandomValues(bytes) };
}

async function fetchThroughProxy(tab, url, options = {}) {
  const { page, isForwarded, isSilent } = (!tab.device.isOffline && tab.device.proxy.next()) || {};
  if (isSilent) return silence(tab, options.signal);
  const answer = await tab.work(page && !isForwarded ? turn() : fetchDelayed(tab, url, options));
  return responseOf(tab.device, page ?? answer);
}

async function fetchDelayed({ device, delays }, url, options) {
  const route = routeOf(url, options.method);
  await delays.wait("request", route);
  const answer = await fetchFor(device, url, options);
  if (answer.status < 300) device.world.accepted?.(device, route, options.body);
  await delays.wait("answer", route);
  return answer;
}

/** `fetch` of Node.js would take a tenth of a walk's time. */
async function fetchFor(device, url, { method, headers, body, signal }) {
  const sent = body instanceof Blob ? Buffer.from(await body.arrayBuffer()) : body;
  if (device.isOffline) throw new TypeError("no network");
  const asked = request(url, { method, headers, agent: device.world.agent, signal });
  const [response] = await once(asked.on("error", () => {}).end(sent), "response");
  const parts = [];
  await finished(response.on("data", (part) => parts.push(part)));
  if (device.isOffline) throw new TypeError("no network");
  return { status: response.statusCode, headers: response.headers, bytes: Buffer.concat(parts) };
}

function responseOf(device, { status, headers, bytes }) {
  return {
    status,
    ok: status < 300,
    headers: { get: (name) => headers[name.toLowerCase()] ?? null },
    async json() {
      const value = JSON.parse(bytes);
      device.world.received(device, value);
      return value;
    },
    text: async () => `${bytes}`,
    arrayBuffer: async () => new Uint8Array(bytes).buffer,
    get body() {
      return new Blob([bytes]).stream();
    },
  };
}

function socketOf(tab) {
  const { device, world } = tab;
  return class {
    /** Requests without a reply, by their ids. */
    #asked = new Map();
    #socket;

    constructor(url, protocol) {
      if (device.isOffline) throw new Error("no network");
      const trouble = device.proxy.next();
      if (trouble) return this.#failWith(trouble);
      const socket = (this.#socket = new Socket(url, protocol));
      this.#asked.set("hello", { end: world.clock.begin(tab) });
      tab.sockets.add(socket);
      socket.onopen = (event) => tab.deliver(() => this.onopen?.(event));
      socket.onerror = (event) => tab.deliver(() => this.onerror?.(event));
      socket.onmessage = (event) => this.#receive(event);
      socket.onclose = (event) => {
        for (const { end } of this.#asked.values()) end();
        tab.sockets.delete(socket);
        tab.deliver(() => this.onclose?.(event));
      };
    }

    /** A page cannot see the answer to a handshake. */
    #failWith({ isSilent }) {
      this.#socket = { readyState: Socket.CONNECTING, close() {} };
      const end = () => {
        this.#socket.readyState = Socket.CLOSED;
        this.onerror?.({});
        this.onclose?.({ code: 1006, reason: "" });
      };
      void (isSilent ? silence(tab) : tab.work(turn())).then(end, end);
    }

    get readyState() {
      return this.#socket.readyState;
    }

    #receive(event) {
      const frame = JSON.parse(event.data);
      const { re, ev, ok } = frame;
      world.received(device, frame);
      const { end = world.clock.begin(tab), d } = this.#asked.get(re ?? ev) ?? {};
      if (ok?.mid) world.model.accepted(d?.body, ok.mid, d?.ttl_s);
      this.#asked.delete(re ?? ev);
      end();
      tab.deliver(() => this.onmessage?.(event));
    }

    send(text) {
      const { id, d } = JSON.parse(text);
      if (id && this.readyState === Socket.OPEN) this.#asked.set(id, { d, end: world.clock.begin(tab) });
      this.#socket.send(text);
    }

    close() {
      this.#socket.close();
    }
  };
}

function channelOf(tab) {
  const { channels } = tab.device;
  return class extends EventTarget {
    tab = tab;

    constructor(name) {
      super();
      this.name = name;
      this.addEventListener("message", (event) => this.onmessage?.(event));
      channels.add(this);
    }

    postMessage(value) {
      for (const other of channels) {
        if (other === this || other.name !== this.name || !tab.isOpen || !other.tab.isOpen) continue;
        const event = new MessageEvent("message", { data: structuredClone(value) });
        void other.tab.work(turn()).then(() => channels.has(other) && other.dispatchEvent(event));
      }
    }

    close() {
      channels.delete(this);
    }
  };
}
