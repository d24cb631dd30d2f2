// Chat: the object that an application uses. Holds the session, and connects its parts.

import { Session } from "./connection.js";
import { Data, indexedDbStore } from "./data.js";
import { Nodes, Refusal, offline } from "./http.js";
import { Inbox } from "./inbox.js";
import { UNSENT, isSilent, newCid } from "./kinds.js";
import { Leader } from "./leader.js";
import { List } from "./list.js";
import { Answers, join, live, withActions } from "./live.js";
import { People } from "./people.js";
import { SideStore } from "./side-store.js";
import { StorageState } from "./storage-state.js";
import { Tabs } from "./tabs.js";
import { GroupTalk, Talk } from "./talk.js";

/** @import * as rookery from "./rookery.js" */
/** @import { Calls, ChatOptions, Conv, Link, Login, Message, Ops } from "./rookery.js" */
/** @import { Change, OutboxRow, SessionRow } from "./data.js" */
/** @import { Row } from "./kinds.js" */
/** @import { Live } from "./live.js" */
/** @import { Frame, Letter } from "./rules/effects.js" */
/** @import { Notice, Request } from "./tabs.js" */

/** Time in which any tab or device can mark a message as read, so that no notification is needed. In milliseconds. */
const NOTICE_AFTER = 300;
/** Time in which the stored data can be read. Later, the user can go on without it. */
const STORE_WAIT = 5_000;
/** Time in which a request waits for a connection. */
const CONNECTION_WAIT = 60_000;
/** Time for which a logout waits until its token is deleted from a full store. */
const LOGOUT_WAIT = 1_000;
/** Reason for a logout that keeps the data. */
const REVOKED = { code: "unauthenticated", message: "this device was logged out; sign in again" };
/** Source of the storage failures that the tab with the socket reports. */
const LEADER = "leader";

/** @implements {rookery.Chat} */
export class Client extends withActions(
  Object,
  "openFile",
  "fileUrl",
  "takeOver",
  "signOut",
  "logoutEverywhere",
  "logoutOthers",
  "changePassword",
  "profile",
  "settings",
  "block",
  "devices",
  "removeDevice",
  "signal",
  "createGroup",
  "joinGroup",
) {
  /** @type {Live<{ user: string, device: string } | undefined>} */
  me = live(/** @type {{ user: string, device: string } | undefined} */ (undefined));
  link = live(/** @type {Link} */ ({ state: "opening" }));
  storageState = new StorageState(this);
  storage = this.storageState.state;
  people = new People(this);
  list = new List(this);
  person = this.people.person;
  blocked = this.people.blocked;
  conversations = this.list.conversations;
  unread = this.list.unread;

  /** For the parts that are loaded later. */
  Refusal = Refusal;
  newCid = newCid;

  data = new Data();
  /** @type {Session | undefined} */
  session;
  /** @type {Tabs | undefined} */
  tabs;
  /** @type {Leader | undefined} */
  leader;
  /** Last notice about the connection. @type {Notice} */
  #linkNotice = {};
  /** @type {Map<string, Talk>} */
  #talks = new Map();
  /** Results of `send`, by `cid`. */
  #sends = new Answers();
  /** @type {Set<[event: string, hear: (...given: any[]) => void]>} */
  #hearers = new Set();
  #closing = new AbortController();

  /** @param {ChatOptions} options */
  constructor(options) {
    super();
    this.options = options;
    this.nodes = new Nodes(options.url);
    this.name = `rookery ${this.nodes.urls[0].replace(/^\w+:\/\//, "")}`;
    for (const event of ["online", "visibilitychange"]) {
      globalThis.addEventListener?.(
        event,
        () => {
          if (!globalThis.document?.hidden) this.reconnect();
        },
        { signal: this.#closing.signal },
      );
    }
    this.#start(options.login).catch((error) => this.signedOut(false, error));
  }

  get tables() {
    return this.data.tables;
  }

  get user() {
    return this.me.value?.user ?? "";
  }

  // Session

  /** Resolves when the data of a user is loaded. */
  get ready() {
    return (async () => {
      for await (const me of this.me) if (me) return;
    })();
  }

  /** @param {Login} [login] @param {boolean} [isNew] Whether to check the password. */
  async #start(login, isNew) {
    const session = new Session(this.nodes, login);
    session.isTyped = !!isNew && !!login && "password" in login;
    let user = this.remembered();
    if (login) user = "user" in login ? login.user : await (await import("./sign-in.js")).userOf(this, session);
    if (user || this.options.store) await this.#open(user, session, isNew);
    else this.signedOut();
  }

  /** @param {string | undefined} user @param {Session} session @param {boolean} [isNew] */
  async #open(user, session, isNew) {
    const { store, label } = this.options;
    const name = `${this.name} ${user}`;
    let isShared = !store;
    let data = store
      ? new Data(store, this)
      : new Data(
          indexedDbStore(name, () => this.#checkStore(data)),
          this,
          new SideStore(name),
        );
    /** @type {Refusal | undefined} */
    let refusal;
    const loading = data.load();
    const timeout = new Promise((_, reject) => {
      AbortSignal.timeout(STORE_WAIT).onabort = reject;
    });
    // Node.js has no IndexedDB, some browsers forbid it in private windows, and a damaged one does not answer.
    await Promise.race([loading, timeout]).catch(async () => {
      isShared = false;
      const { memoryStore, REASON } = await import("./memory-store.js");
      data = new Data(memoryStore(), this);
      refusal = new Refusal(REASON);
      // It may only have been slow.
      loading.then(
        () => {
          if (!this.session) this.#start(session.login);
        },
        () => {},
      );
    });
    if (this.#closing.signal.aborted) return;
    // The application can have one store for all users.
    const old = user && data.session?.user !== user ? undefined : data.session;
    const evicted = old ? undefined : data.side?.device;
    if (!session.login && !old?.token) {
      if (evicted) this.storage.set("evicted");
      return this.signedOut(false, old ? new Refusal(REVOKED) : refusal);
    }
    const device = old?.device ?? `web-${newCid().slice(-9)}`;
    session.device = { device, label };
    // A wrong password changes nothing for the present user.
    if (isNew || data.session !== old) await session.get("start");
    else session.resume(old);
    // The keys of that device are lost. While the cluster lists it, this device would wait for its approval.
    if (isNew && evicted) {
      await session
        .call("DELETE /v1/devices/{device}", { device: evicted })
        .catch((error) => console.warn("rookery: cannot remove the evicted device:", error));
    }
    this.#close();
    this.storage.set("ok");
    if (data.session !== old) {
      await data.store?.erase();
      await data.load();
    }
    this.nodes.learn(old?.urls ?? []);
    /** @type {SessionRow} */
    const row = {
      user: user ?? old?.user ?? "",
      device,
      token: session.token ?? "",
      urls: this.nodes.urls,
      clockAhead: session.clockAhead,
    };
    this.data = data;
    this.session = session;
    this.remember(row.user);
    this.me.set({ user: row.user, device });
    this.list.refresh();
    this.link.set({ state: "connecting" });
    if (isNew || !old) await data.commit([{ table: "self", key: "session", row }]);
    // The chat may have ended while the store was full.
    if (data !== this.data || this.#closing.signal.aborted) return;
    if (data.side) data.side.device = device;
    if (isShared) {
      this.tabs = new Tabs(this, name);
      this.post({ isNew: true });
    } else this.lead(true);
  }

  /** Ends the session if the browser has deleted the database of the open chat. @param {Data} data */
  async #checkStore(data) {
    // A database that cannot be read may still have its rows.
    const rows = await data.store?.read("self", { from: "session", to: "session" }).catch(() => {});
    if (!rows || rows.length || data !== this.data) return;
    this.#close();
    this.storage.set("evicted");
    await this.signedOut();
  }

  /** Returns a value that survives the page: first of this tab, then of this browser. Default: the user. */
  remembered(name = this.name) {
    try {
      return sessionStorage.getItem(name) ?? localStorage.getItem(name) ?? undefined;
    } catch {}
  }

  /** Keeps such a value, or deletes it without `value`. @param {string} [value] */
  remember(value, name = this.name) {
    try {
      for (const storage of [sessionStorage, localStorage]) {
        if (value) storage.setItem(name, value);
        else storage.removeItem(name);
      }
    } catch {}
  }

  /** This tab gets or loses the socket. @param {boolean} isLeader */
  async lead(isLeader) {
    this.leader?.stop();
    this.leader = undefined;
    if (!isLeader) return;
    const { data } = this;
    // This tab may have missed changes while it was frozen.
    await data.load().catch(() => {});
    if (data !== this.data || this.leader || this.#closing.signal.aborted || this.tabs?.isLeader === false) return;
    this.session?.resume(data.session);
    this.list.refresh();
    // These rows move to the database as soon as it has space.
    const kept = data.side?.changes;
    if (kept?.length) void data.commit(kept);
    this.leader = new Leader(this);
    this.storageState.report(LEADER);
    this.storageState.share();
  }

  /** Another tab or browser has the connection of this device. */
  replaced() {
    this.lead(false);
    this.link.set({ state: "elsewhere" });
  }

  /** Sends a notice to the other tabs. @param {Notice} notice */
  post(notice) {
    this.tabs?.post(notice);
  }

  /** Handles a notice in all tabs. @param {Notice} notice */
  share(notice) {
    this.post(notice);
    this.noticed(notice);
  }

  /** Handles a notice of the tab with the socket, or of another tab. @param {Notice} notice */
  async noticed(notice) {
    const { changes, frame, link, storage, isNew, isReload, isEnd } = notice;
    if (changes) {
      this.data.apply(changes);
      if (changes.some(({ key }) => key === "session")) this.session?.resume(this.data.session);
      for (const { table, row } of changes) if (table === "outbox" && row) this.leader?.submit(row);
    }
    if (frame) this.people.signalled(frame);
    if (link) {
      this.#linkNotice = notice;
      this.link.set({ ...link, refusal: link.refusal && new Refusal(link.refusal) });
      if (link.state === "live") this.people.watchAll();
    }
    if (storage) this.storageState.report(LEADER, storage.failure);
    if (isNew && this.leader) {
      this.post(this.#linkNotice);
      this.storageState.share();
    }
    // A tab of an older version has deleted the stored rows.
    if (isReload) this.#reopen();
    if (isEnd) this.signedOut();
  }

  /** @param {Login} login */
  signIn(login) {
    return this.#start(login, true);
  }

  /** The token was revoked. Messages and keys stay, but are shown only after the next login. */
  async revoked() {
    const { data, session } = this;
    if (!session) return;
    this.lead(false);
    const row = data.session;
    // Another tab may have stored a newer login.
    if (row?.token === session.token) {
      await data.commit(
        [{ table: "self", key: "session", row: { ...row, token: "" } }],
        AbortSignal.timeout(LOGOUT_WAIT),
      );
      this.post({ isEnd: true });
    }
    if (session === this.session) await this.signedOut(false, new Refusal(REVOKED));
  }

  /**
   * The session has ended.
   *
   * @param {boolean} [isErased] Whether to delete the data.
   * @param {Refusal} [refusal]
   * @param {Data} [data] Data of the session, if a node may have ended the session in the meantime.
   */
  async signedOut(isErased = false, refusal, { store } = this.data) {
    if (isErased) this.post({ isEnd: true });
    this.#close();
    if (isErased) {
      this.remember();
      await store?.erase();
    }
    this.link.set({ state: "signed-out", refusal, isErased });
  }

  #stop() {
    this.tabs?.close();
    this.tabs = undefined;
    this.lead(false);
    this.people.stop();
    this.data.close();
    this.storageState.report(LEADER);
  }

  /** Stops everything, and shows nothing of the user any more. */
  #close() {
    this.#stop();
    if (!this.session) return;
    this.session = undefined;
    this.data = new Data();
    this.me.set(undefined);
    this.list.refresh();
    for (const talk of this.#talks.values()) talk.reset();
  }

  async #reopen() {
    const login = this.session?.login;
    this.#close();
    await this.#start(login);
  }

  /** Collects changes of the stored rows. */
  inbox() {
    return new Inbox(this.data, this.user);
  }

  /** Decrypts received messages in place. @template {Row | Frame} T @param {T[]} received @param {boolean} [areEvents] */
  async unseal(received, areEvents) {
    // All pages of the cluster pass here. `Inbox` does the same for events.
    if (!areEvents) for (const row of received) Object.assign(row, { era: this.data.era });
    if (this.options.seal) await (await import("./seal.js")).open(this, received, !areEvents);
    return received;
  }

  reconnect() {
    this.leader?.reconnect();
  }

  async close() {
    this.#closing.abort();
    this.#stop();
    this.link.set({ state: "closed" });
  }

  // Requests

  /** @template {keyof Calls} C @param {C} call @param {Calls[C]["given"]} given @returns {Promise<Calls[C]["ok"]>} */
  async call(call, given) {
    await this.ready;
    return /** @type {Session} */ (this.session).call(call, given);
  }

  /**
   * @template {keyof Ops} Op
   * @param {Op} op
   * @param {Ops[Op]["d"]} d
   * @param {boolean} [isRepeatable]
   * @returns {Promise<Ops[Op]["ok"]>}
   */
  async ask(op, d, isRepeatable) {
    const end = Date.now() + CONNECTION_WAIT;
    // Waits for a connection of any tab. Each failed attempt changes the state, too.
    for await (const { state } of this.link) {
      if (state === "live") return this.askLeader([op, d, isRepeatable]);
      if (["signed-out", "elsewhere", "closed"].includes(state) || Date.now() > end) break;
    }
    throw offline();
  }

  /** Sends a request to the tab with the socket. @param {Request} request @param {number} [wait] */
  async askLeader(request, wait) {
    return this.leader ? this.leader.ask(...request) : this.tabs?.ask(request, wait);
  }

  /** Sends a request that is safe to repeat. @template {keyof Ops} Op @param {Op} op @param {Ops[Op]["d"]} d */
  insist(op, d) {
    return this.ask(op, d, true);
  }

  /** Sends a request whose failure does not matter. @param {string} op @param {object} d */
  tell(op, d) {
    if (this.link.value.state === "live") this.askLeader([op, d]).catch(() => {});
  }

  // Messages

  /** Stores a message and sends it. @param {Letter} letter @returns {Promise<Message>} */
  send({ to, ttl_s, ...letter }) {
    const sent = this.#sends.wait(letter.cid);
    sent.catch(() => {});
    const row = { ...letter, conv: /** @type {Conv} */ (to), at: Date.now(), seq: UNSENT };
    const write = () => {
      const ttl = ttl_s ?? (isSilent(row) ? 0 : this.talk(to).timer.value);
      return this.write({ ...row, ...(ttl && { ttl_s: ttl }), from: this.user });
    };
    // With a signed-in user, the message is visible when this function returns.
    if (this.me.value) write();
    else this.ready.then(write);
    return sent;
  }

  /** @param {OutboxRow} row @param {Change[]} [more] */
  async write(row, more = []) {
    // The message is stored before it is sent.
    await this.data.commit([...more, { table: "outbox", key: row.cid, row }]);
    this.leader?.submit(row);
  }

  /** @param {any} conv @returns {any} */
  talk(conv) {
    let talk = this.#talks.get(conv);
    if (!talk) this.#talks.set(conv, (talk = conv[0] === "g" ? new GroupTalk(this, conv) : new Talk(this, conv)));
    return talk;
  }

  /** @param {string} words @param {Conv} [within] @returns {AsyncGenerator<Message>} */
  async *search(words, within) {
    yield* (await import("./actions.js")).search(this, words, within);
  }

  /** Shows changed rows. @param {Change[]} changes */
  changed(changes) {
    /** @type {Set<Conv>} */
    const convs = new Set();
    for (const { table, key, row, sent = row, conv = sent?.conv } of changes) {
      const name = /** @type {string} */ (key);
      if (table === "people") {
        this.people.show(name);
        convs.add(/** @type {Conv} */ (name.startsWith("g:") ? name : `u:${name}`));
      } else if (table === "drafts") convs.add(/** @type {Conv} */ (name));
      else if (conv) convs.add(conv);
      if (table === "messages" && row) this.talk(row.conv).typed(row.from, false);
      if (sent?.cid && (sent.refusal || sent.seq < UNSENT)) {
        this.#sends.arrived(sent.cid, { err: sent.refusal, ok: this.talk(sent.conv).project(sent) });
      }
    }
    // The settings of all conversations are in one.
    const isAll = changes.some(({ key, row }) => row?.kind === ".state" || key === "clockAhead");
    for (const [conv, talk] of this.#talks) if (isAll || convs.has(/** @type {Conv} */ (conv))) talk.changed(changes);
    if (isAll || convs.size) this.list.refresh(isAll ? undefined : convs);
  }

  // Events

  /** @param {string} event @param {(...given: any[]) => void} hear */
  on(event, hear) {
    return join(this.#hearers, [event, hear]);
  }

  /** @param {string} event @param {unknown[]} given */
  emit(event, ...given) {
    for (const [name, hear] of this.#hearers) if (name === event) hear(...given);
  }

  /** A message arrived. @param {Row} row */
  arrived(row) {
    setTimeout(() => {
      const item = this.conversations.value.find(({ conv }) => conv === row.conv);
      const talk = this.talk(row.conv);
      const message = talk.project(row);
      const isRead = row.seq <= this.data.talk(row.conv).readUpTo;
      const isWanted = item && (!this.list.isQuiet(item) || message.mentions.includes(this.user));
      if (!isRead && isWanted) this.emit("message", message, talk);
    }, NOTICE_AFTER);
  }
}

/** @param {ChatOptions} options @returns {rookery.Chat} */
export const openChat = (options) => new Client(options);
