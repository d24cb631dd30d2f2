// Browser of an order: the database, locks and channel that its tabs share, and the globals of each tab.

import { IDBKeyRange, withChanges, within } from "../walk/disk.js";
import { Locks } from "../walk/locks.js";
import { Content, cryptoOf } from "./files.js";

export class Browser {
  /** Sorted rows of the chat's database. */
  rows = [];
  /** Database of the files. */
  files = { rows: [] };
  tabs = [];
  /** The node's ends of all sockets. */
  sockets = [];
  locks = new Locks();
  isOffline = false;
  /** Set while the connections stay open, but lose `answers` or `all`. */
  loses;
  /** Called with each row that is written to the chat's database. */
  onStored = () => {};
  /** Called with the messages that a write has taken from their places, and with its tab. */
  onRemoved = () => {};
  /** Values of `localStorage`. Missing in a browser that forbids it. */
  localStorage;
  /** Whether the database refuses new rows. It still deletes. */
  isFull = false;

  constructor(scheduler, node) {
    Object.assign(this, { scheduler, node });
  }
}

/** One life of a tab. A closed one runs nothing more. */
export class Tab {
  isOpen = true;
  /** Set for a tab that closes at one of its next writes: `{ writes, isStored }`. */
  crash;
  channel;

  constructor(browser) {
    this.browser = browser;
    browser.tabs.push(this);
    this.locks = browser.locks.for(this);
  }

  /** Plans a task of this tab. */
  post(channel, task) {
    this.browser.scheduler.post(channel, () => this.isOpen && task());
  }

  /** For `Locks`: a grant is a task of its own. */
  work() {
    return new Promise((resolve) => this.post({}, resolve));
  }

  close() {
    const { browser } = this;
    if (!this.isOpen) return;
    this.isOpen = false;
    browser.tabs = browser.tabs.filter((tab) => tab !== this);
    browser.locks.release(this);
  }

  startTimer(call, ms) {
    return this.browser.scheduler.startTimer(() => this.isOpen && call(), ms);
  }

  broadcast(data) {
    for (const tab of this.isOpen ? this.browser.tabs : []) {
      const { channel } = tab;
      if (tab !== this && channel) tab.post(channel, () => channel.onmessage({ data }));
    }
  }

  /** The node answers at one moment, and the answer arrives at a later one. */
  fetch(url, options) {
    const { browser } = this;
    return new Promise((resolve, reject) => {
      options.signal.throwIfAborted();
      options.signal.addEventListener("abort", () => reject(options.signal.reason));
      this.post({ isNetwork: true }, () => {
        if (browser.isOffline) return reject(new TypeError("no network"));
        const answer = browser.loses !== "all" && browser.node.answer(url, options);
        if (!answer || browser.loses) return;
        const { status = 200, headers = { "content-type": "application/json" } } = answer;
        const text = JSON.stringify(answer.json);
        const response = { ok: status < 300, status, headers: { get: (name) => headers[name] ?? null } };
        this.post({ isNetwork: true }, () =>
          resolve({ ...response, text: async () => text, json: async () => JSON.parse(text) }),
        );
      });
    });
  }

  connect(socket) {
    const { browser } = this;
    if (browser.isOffline || browser.loses) throw new Error("no network");
    const [up, down] = [{ isSocket: true }, { isSocket: true }];
    const peer = {
      tab: this,
      deliver: (frame) => {
        const data = JSON.stringify(frame);
        if (browser.loses) return;
        this.post(down, () => socket.readyState === 1 && socket.onmessage?.({ data }));
      },
      end: (code) =>
        this.post(down, () => socket.readyState === 1 && ((socket.readyState = 3), socket.onclose?.({ code }))),
    };
    socket.readyState = 1;
    // As in TCP, no frame arrives behind a lost one.
    let hasLost = false;
    socket.send = (text) =>
      this.post(up, () => {
        hasLost ||= browser.loses === "all";
        if (browser.isOffline) peer.end(1006);
        else if (!hasLost) browser.node.handle(peer, JSON.parse(text));
      });
    browser.sockets.push(peer);
    socket.close = () => (socket.readyState = 3);
    this.post(down, () => socket.onopen?.());
    peer.deliver({ ev: "hello", d: { node: "a", heartbeat_ms: 3_600_000, server_time_ms: browser.scheduler.now } });
  }

  /** Transactions take effect in the order of their creation, each as a whole. Their results arrive later. */
  transaction(database) {
    const { browser } = this;
    const changes = [];
    const transaction = { commit() {}, abort() {} };
    let [rows, waiting] = [[], []];
    const whenDone = (task) => (waiting ? waiting.push(task) : this.post({}, task));
    this.post(database, () => {
      const addsRows = changes.some(({ value }) => value !== undefined);
      if (browser.isFull && addsRows) transaction.error = { name: "QuotaExceededError" };
      else if (changes.length) this.write(() => this.#store(database, changes));
      ({ rows } = database);
      this.post(this, () => {
        const tasks = waiting;
        waiting = undefined;
        for (const task of tasks) task();
        (transaction.error ? transaction.onabort : transaction.oncomplete)?.();
      });
    });
    const answer = (request, resultOf) => {
      whenDone(() => Object.assign(request, { result: resultOf() }).onsuccess());
      return request;
    };
    const store = {
      put: (value, key) => changes.push({ key, text: key.join("\0"), value }) && {},
      delete: (key) => changes.push({ text: key.join("\0") }) && {},
      getAll: (range, limit) =>
        answer({}, () =>
          within(rows, range)
            .slice(0, limit)
            .map(({ value }) => value),
        ),
      openKeyCursor(range) {
        const request = { onsuccess() {} };
        const cursorAt = (back) => () => {
          const { key } = within(rows, range).at(-1 - back) ?? {};
          return key ? { key, advance: (count) => answer(request, cursorAt(back + count)) } : null;
        };
        return answer(request, cursorAt(0));
      },
    };
    return Object.assign(transaction, { objectStore: () => store });
  }

  #store(database, changes) {
    const old = database.rows;
    database.rows = withChanges(old, changes);
    if (database !== this.browser) return;
    for (const { key, value } of changes) if (value) database.onStored(key[0], value);
    const removals = changes.filter(({ text, value }) => !value && text.startsWith("messages\0"));
    const removed = removals.flatMap(({ text }) => within(old, { from: text, to: `${text}\0` }));
    if (removed.length)
      database.onRemoved(
        removed.map(({ value }) => value),
        this,
      );
  }

  /** Carries out a write to a database or to `localStorage`, at which the tab can crash. */
  write(store) {
    const isLast = this.crash && this.crash.writes-- <= 0;
    if (this.isOpen && (!isLast || this.crash.isStored)) store();
    if (isLast) this.close();
  }
}

/** Returns the `localStorage` of a tab. Each use throws in a browser that forbids it. */
function webStorageOf(tab) {
  const values = () => tab().browser.localStorage;
  const methods = {
    getItem: (key) => values()[key] ?? null,
    setItem(key, value) {
      if (values()[key] !== value) tab().write(() => (values()[key] = value));
      if (values()[key] !== value) throw new Error("the tab has closed");
    },
    removeItem: (key) => key in values() && tab().write(() => delete values()[key]),
  };
  return new Proxy(methods, {
    ownKeys: () => Object.keys(values()),
    getOwnPropertyDescriptor: (_, key) => Object.getOwnPropertyDescriptor(values(), key),
  });
}

/** The `AbortController` of Node.js would take a tenth of an order's time. */
class Aborter {
  #listeners = new Set();
  signal = {
    aborted: false,
    addEventListener: (_, listener) => this.#listeners.add(listener),
    removeEventListener: (_, listener) => this.#listeners.delete(listener),
    throwIfAborted() {
      if (this.aborted) throw this.reason;
    },
  };

  static any(signals) {
    const any = new Aborter();
    for (const signal of signals) {
      if (signal.aborted) any.abort(signal.reason);
      else signal.addEventListener("abort", () => any.abort(signal.reason));
    }
    return any.signal;
  }

  abort(reason = "aborted") {
    if (this.signal.aborted) return;
    Object.assign(this.signal, { aborted: true, reason });
    for (const listener of [...this.#listeners, this.signal.onabort]) listener?.();
  }
}

/** Returns globals that belong to the tab in `slot.tab`. One copy of the library thus serves many lives of tabs. */
export function globalsOf(slot) {
  const tab = () => slot.tab;
  const scheduler = () => tab().browser.scheduler;
  const log = (...parts) => slot.warn(parts.map((part) => part?.stack ?? part).join(" "));
  const opened = (result) => {
    const request = { result };
    queueMicrotask(() => request.onsuccess());
    return request;
  };
  return {
    setTimeout: (call, ms) => tab().startTimer(call, ms),
    clearTimeout: (timer) => scheduler().cancelTimer(timer),
    // Only the search for frozen tabs and the display of progress repeat. No tab freezes here.
    setInterval() {},
    clearInterval() {},
    AbortController: Aborter,
    AbortSignal: { timeout: () => ({}), any: Aborter.any },
    Blob: Content,
    Date: class extends Date {
      static now = () => scheduler().now;
      constructor(time = scheduler().now) {
        super(time);
      }
    },
    Math: Object.create(Math, { random: { value: () => scheduler().random() } }),
    performance: { now: () => scheduler().now },
    console: { warn: log, error: log, debug() {} },
    reportError: log,
    crypto: cryptoOf(() => scheduler().random()),
    fetch: (url, options) => tab().fetch(url, options),
    WebSocket: class {
      constructor() {
        tab().connect(this);
      }
    },
    BroadcastChannel: class {
      #tab = tab();
      constructor(name) {
        this.name = name;
        if (!name.endsWith(" files")) this.#tab.channel = this;
      }
      postMessage(data) {
        if (this.#tab.channel === this) this.#tab.broadcast(data);
      }
      addEventListener() {}
      close() {}
    },
    navigator: { locks: { request: (...given) => tab().locks.request(...given), query: () => tab().locks.query() } },
    indexedDB: {
      open(name) {
        const own = tab();
        if (name.endsWith(" files") && !slot.hasFiles) throw new Error("this order has no files");
        const database = name.endsWith(" files") ? own.browser.files : own.browser;
        return opened({ close() {}, transaction: () => own.transaction(database) });
      },
    },
    IDBKeyRange,
    localStorage: webStorageOf(tab),
    // The library must work without it.
    sessionStorage: undefined,
  };
}
