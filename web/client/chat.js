// Chat: the object that an application uses. Holds the session, and connects its parts.

import * as account from "./account/account.js";
import { Attention } from "./tabs/attention.js";
import { createGroup, joinGroup } from "./conversations/groups.js";
import { Nodes, Refusal, offline } from "./network/http.js";
import { cancelInOutage, repeatWhileConnected, untilLive } from "./network/outage.js";
import { Leader } from "./leader/leader-tab.js";
import { Lifecycle, endOf } from "./account/lifecycle.js";
import { live, register } from "./live.js";
import { Requests } from "./people/message-requests.js";
import { touchedBy } from "./messages/notices.js";
import { MessageStore } from "./messages/store.js";
import { UNSENT, isSilent } from "./model/row.js";
import { add } from "./outbox/rows.js";
import {
  endOf as endOfWithdrawal,
  remindLeader,
  removeLateRows,
  withdrawalOf,
  withoutOutdatedRows,
} from "./outbox/withdrawals.js";
import { People } from "./people/people.js";
import { Privacy } from "./people/privacy.js";
import { search } from "./search/search.js";
import { History } from "./sources/history.js";
import { StorageState } from "./storage/availability.js";
import { Data } from "./storage/data.js";
import { Talks } from "./conversations/talks.js";
import { List } from "./views/conversation-list.js";

/** @import * as rookery from "./rookery.js" */
/** @import { Calls, ChatOptions, Conv, Link, Login, MediaFile, Message, Ops, Profile, Settings } from "./rookery.js" */
/** @import { Session } from "./network/connection.js" */
/** @import { Live } from "./live.js" */
/** @import { Row } from "./model/row.js" */
/** @import { Frame, SendRequest } from "./rules/effects.js" */
/** @import { Change } from "./storage/data.js" */
/** @import { Notice, Request, Tabs } from "./tabs/tabs.js" */

/** Time in which a request waits for a connection, in milliseconds. */
const CONNECTION_WAIT = 60_000;
/** Time in which a tab of the previous release needs its own counts, to announce a message. In milliseconds. */
const REINDEX_AFTER = 500;
/** Source of the storage failures that the tab with the socket reports. */
const LEADER = "leader";

/** @implements {rookery.Chat} */
export class Client {
  /** @type {Live<{ user: string, device: string } | undefined>} */
  me = live(/** @type {{ user: string, device: string } | undefined} */ (undefined));
  link = live(/** @type {Link} */ ({ state: "opening" }));
  storageState = new StorageState(this);
  storage = this.storageState.state;
  people = new People(this);
  requests = new Requests(this);
  history = new History(this);
  list = new List(this);
  /** @type {Talks} */
  talks = new Talks(this);
  person = this.people.person;
  privacyState = new Privacy(this);
  privacy = this.privacyState.settings;
  blocked = this.privacyState.blocked;
  conversations = this.list.conversations;
  unread = this.list.unread;

  #data = new Data();
  #messages = new MessageStore(this.#data, this);
  /** @type {Session | undefined} */
  session;
  /** @type {Tabs | undefined} */
  tabs;
  /** @type {Leader | undefined} */
  leader;
  /** Last notice about the connection. @type {Notice} */
  #linkNotice = {};
  /** @type {Set<[event: string, listener: (...given: any[]) => void]>} */
  #listeners = new Set();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #reindexTimer;
  #lifecycle = new Lifecycle(this);
  /** Rejects each running call and request. @type {Set<(cause: unknown) => void>} */
  #running = new Set();

  /** @param {ChatOptions} options */
  constructor(options) {
    // Ignoring it would send clear text.
    if (Object(options).neverClearText)
      throw new TypeError("`neverClearText` is an option of `openSeal`, not of `openChat`");
    this.options = options;
    this.nodes = new Nodes(options.url);
    this.name = `rookery ${this.nodes.urls[0].replace(/^\w+:\/\//, "")}`;
    for (const event of ["online", "offline", "visibilitychange"]) {
      globalThis.addEventListener?.(
        event,
        () => {
          if (!globalThis.document?.hidden) this.reconnect();
        },
        { signal: this.#lifecycle.signal },
      );
    }
    this.attention = new Attention(this, this.#lifecycle.signal);
    this.link.subscribe(({ state }) => {
      const { failure } = this;
      if (failure) this.talks.rejectSends(failure);
      // A call that ends the session, such as a logout, still gets its answer.
      if (state === "closed") for (const reject of this.#running) reject(failure);
    });
    if (options.signedOut) this.signedOut();
    else void this.#lifecycle.begin();
  }

  /** Stored data of the present user. */
  get data() {
    return this.#data;
  }

  set data(data) {
    this.#data = data;
    this.#messages = new MessageStore(data, this);
  }

  get messages() {
    return this.#messages;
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

  /** Reason why no wait for a node can succeed. Without the option `login`, a person can sign in, so actions wait for that. */
  get failure() {
    const link = this.link.peek();
    const isFinal = link.state === "closed" || (this.options.login && !(link.state === "elsewhere" && this.tabs));
    return isFinal ? endOf(link) : undefined;
  }

  /** Like `ready`, but rejects after a failed login and after `close`. For the actions of an application. */
  get signedIn() {
    return (async () => {
      for await (const { state } of this.link) {
        // With too many devices, the user must be able to remove one.
        if (this.me.value && state !== "closed") return;
        if (this.failure) throw this.failure;
      }
    })();
  }

  /** Returns the result of a task, or rejects at `close`. @template T @param {() => Promise<T>} task @returns {Promise<T>} */
  async #untilClosed(task) {
    if (this.#lifecycle.signal.aborted) throw this.failure;
    return new Promise((resolve, reject) => void task().then(resolve, reject).finally(register(this.#running, reject)));
  }

  /** Returns a value that survives the page: first of this tab, then of this browser. Default: the user. */
  remembered(name = this.name) {
    try {
      return sessionStorage.getItem(name) ?? localStorage.getItem(name) ?? undefined;
    } catch {
      // Node.js has no such storage, and browsers can forbid it. The user then signs in again.
      return undefined;
    }
  }

  /** Keeps such a value, or deletes it without `value`. @param {string} [value] */
  remember(value, name = this.name) {
    try {
      for (const storage of [sessionStorage, localStorage]) {
        if (value) storage.setItem(name, value);
        else storage.removeItem(name);
      }
    } catch {
      // This storage is missing, forbidden or full. The next page then asks for a login.
    }
  }

  /** This tab gets or loses the socket. @param {boolean} isLeader */
  async lead(isLeader) {
    this.leader?.stop();
    this.leader = undefined;
    if (!isLeader) return;
    const { data } = this;
    // This tab may have missed changes while it was frozen.
    await this.reload();
    if (data !== this.data || this.leader || this.#lifecycle.signal.aborted || this.tabs?.isLeader === false) return;
    this.session?.resume(data.session);
    // These rows move to the database as soon as it has space.
    const kept = data.side?.changes;
    if (kept?.length) void data.commit(kept);
    this.leader = new Leader(this);
    this.storageState.report(LEADER);
    this.storageState.share();
  }

  /** Reads stored data again, because this tab may have missed a notice. @param {string[]} [tables] Default: all. */
  async reload(tables) {
    const { data } = this;
    await data.load(tables).catch((error) => console.warn("rookery: cannot read the stored data again:", error));
    if (data === this.data) this.reloaded();
  }

  /** Shows data that was read again. @param {Conv[]} [convs] Conversations whose messages may have changed. Default: all. */
  reloaded(convs) {
    this.privacyState.show();
    this.people.showNicknames();
    this.talks.refresh(convs);
    this.leader?.reloaded();
    this.emit("reloaded");
    if (this.tabs) this.#reindex(convs ?? this.messages.conversations);
  }

  /** Follows a tab of the previous release, which keeps no index of the unread messages. @param {Iterable<Conv>} convs */
  #reindex(convs) {
    const { messages } = this;
    if (![...convs].some((conv) => messages.isOutdated(conv))) return;
    clearTimeout(this.#reindexTimer);
    const warn = (/** @type {unknown} */ error) => console.warn("rookery: cannot count the unread messages:", error);
    this.#reindexTimer = setTimeout(() => messages.reindex().catch(warn), REINDEX_AFTER);
  }

  /** Tells the other tabs that a write begins. Returns the function that tells them its changes. */
  announce() {
    const id = Math.random();
    this.post({ writing: id });
    return (/** @type {Change[]} */ changes) => this.post({ written: id, changes });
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
    this.handleNotice(notice);
  }

  /**
   * Handles a notice of the tab with the socket, or of another tab.
   *
   * @param {Notice} notice @param {boolean} [isLate] Whether this tab has read the stored data since the write began.
   */
  async handleNotice(notice, isLate) {
    const { changes, frame, link, nodes, storage, isNew, isEnd } = notice;
    if (changes) {
      const current = withoutOutdatedRows(this.data, changes, isLate);
      this.data.apply(this.messages.receive(current));
      this.#reindex(touchedBy(changes).keys());
      if (this.leader) removeLateRows(this.data, changes);
      if (changes.some(({ key }) => key === "session")) this.session?.resume(this.data.session);
      const reloading = isLate && current.length < changes.length && this.reload(["outbox"]);
      if (reloading) void this.leader?.dispatcher.waitFor(reloading);
    }
    if (frame) this.people.handleEvent(frame);
    if (notice.attention) this.attention.handleReport(notice.attention);
    if (notice.opened) this.leader?.catchUp?.opened(notice.opened);
    if (notice.reconnect) this.reconnect();
    if (notice.story) this.emit("story", notice.story);
    if (notice.delayed) this.emit("delayed", notice.delayed.conv, new Refusal(notice.delayed.fault));
    if (notice.undone) this.emit("undone", notice.undone.conv, new Refusal(notice.undone.fault));
    if (link) {
      // Other tabs have written since this one has read the data, and before it has heard them.
      if (!this.#linkNotice.link && !this.leader) void this.reload();
      this.#linkNotice = notice;
      this.link.set({ ...link, refusal: link.refusal && new Refusal(link.refusal) });
      if (link.state === "live") {
        this.people.watchAll();
        this.talks.resume();
        this.privacyState.refresh();
        if (!this.leader) remindLeader(this);
      } else if (link.state === "catching-up") this.talks.reportOpen();
      // The tab with the socket can be newer than the last report, or know an expired one.
      if (link.state === "live") this.attention.report();
    }
    if (nodes && !this.leader) {
      this.nodes.replace(nodes.urls);
      this.nodes.reached(nodes.urls[0], nodes.silent);
    }
    if (storage) this.storageState.report(LEADER, storage.failure);
    if (isNew && this.leader) {
      this.post(this.#linkNotice);
      this.post({ nodes: { urls: this.nodes.urls, silent: [] } });
      this.storageState.share();
    }
    if (isEnd) this.signedOut(false, notice.fault && new Refusal(notice.fault));
  }

  /** @param {Login} login */
  signIn(login) {
    return this.#lifecycle.start(login, true);
  }

  /** The token was revoked. Messages and keys stay, but are shown only after the next login. */
  revoked(/** @type {Refusal | undefined} */ refusal = undefined) {
    return this.#lifecycle.revoke(refusal);
  }

  /** The session has ended. @param {Parameters<Lifecycle["end"]>} given */
  signedOut(...given) {
    return this.#lifecycle.end(...given);
  }

  /** Decrypts received messages in place. @template {Row | Frame} T @param {T[]} received @param {boolean} [areEvents] */
  async unseal(received, areEvents) {
    // All pages of the cluster pass here. `Update` does the same for events.
    if (!areEvents) for (const row of received) Object.assign(row, { era: this.data.era });
    if (this.options.seal) await (await import("./seal.js")).open(this, received, !areEvents);
    return received;
  }

  reconnect() {
    this.#lifecycle.retry();
    this.leader?.reconnect();
  }

  takeOver() {
    account.takeOver(this);
  }

  /** Gives up the socket, the other tabs, and the writes that wait for space. */
  stop() {
    this.tabs?.close();
    this.tabs = undefined;
    this.#linkNotice = {};
    this.lead(false);
    this.people.stop();
    this.requests.stop();
    this.data.close();
    this.storageState.report(LEADER);
  }

  async close() {
    this.#lifecycle.close();
  }

  // Requests

  /** @template {keyof Calls} C @param {C} call @param {Calls[C]["given"]} given @returns {Promise<Calls[C]["ok"]>} */
  async call(call, given) {
    await this.signedIn;
    const session = /** @type {Session} */ (this.session);
    return this.#untilClosed(() => cancelInOutage(this, (cancel) => session.call(call, given, cancel)));
  }

  /** @template {keyof Ops} Op @param {Op} op @param {Ops[Op]["d"]} d */
  async ask(op, d) {
    await untilLive(this);
    return this.#untilClosed(() => this.requestFromLeader([op, d]));
  }

  /**
   * Sends a request that is safe to repeat, and for which a user waits. Rejects within seconds without a connection.
   *
   * @template {keyof Ops} Op @param {Op} op @param {Ops[Op]["d"]} d @returns {Promise<Ops[Op]["ok"]>}
   */
  requestPromptly(op, d) {
    return this.#untilClosed(() => repeatWhileConnected(this, () => this.requestFromLeader([op, d])));
  }

  /**
   * Sends a request, as soon as any tab has a connection. It can wait for a minute, so a user's action needs `requestPromptly`.
   *
   * @template {keyof Ops} Op
   * @param {Op} op
   * @param {Ops[Op]["d"]} d
   * @param {boolean} [isRepeatable]
   * @returns {Promise<Ops[Op]["ok"]>}
   */
  async request(op, d, isRepeatable) {
    const end = Date.now() + CONNECTION_WAIT;
    // Each failed attempt to connect changes the state, too.
    for await (const { state } of this.link) {
      if (state === "live") return this.#untilClosed(() => this.requestFromLeader([op, d, isRepeatable]));
      if (this.failure) throw this.failure;
      if (["signed-out", "elsewhere", "closed"].includes(state) || Date.now() > end) break;
    }
    throw offline();
  }

  /** Sends a request to the tab with the socket. @param {Request} request @param {number} [wait] */
  async requestFromLeader(request, wait) {
    return this.leader ? this.leader.request(...request) : this.tabs?.request(request, wait);
  }

  /** Sends a request that is safe to repeat. @template {keyof Ops} Op @param {Op} op @param {Ops[Op]["d"]} d */
  requestWithRetry(op, d) {
    return this.request(op, d, true);
  }

  /** Sends a request whose failure does not matter. @param {string} op @param {object} d */
  notify(op, d) {
    if (this.link.value.state !== "live") return;
    this.requestFromLeader([op, d]).catch(() => {
      // The next notification replaces a lost one.
    });
  }

  // Messages

  /**
   * Stores a message and sends it.
   *
   * @param {SendRequest} request @param {boolean} [isRepeatable] Whether the `cid` may have been used before.
   * @returns {Promise<Message>}
   */
  send({ to, ttl_s, ...request }, isRepeatable) {
    const sent = this.talks.waitUntilSent(request.cid);
    sent.catch(() => {
      // The state of the message shows a refusal, so a caller may ignore this promise.
    });
    const row = { ...request, conv: /** @type {Conv} */ (to), at: Date.now(), seq: UNSENT };
    const enqueue = () => {
      const ttl = ttl_s ?? (isSilent(row) ? 0 : this.talk(to).timer.value);
      // A program can send a message that it has discarded.
      const withdrawal = withdrawalOf(this.data, row.cid);
      const more = withdrawal && endOfWithdrawal(withdrawal);
      return add(this, { ...row, ...(ttl && { ttl_s: ttl }), from: this.user }, { isRepeatable, more });
    };
    // With a signed-in user, the message is visible when this function returns.
    const { failure } = this;
    if (failure) this.talks.rejectSends(failure);
    else if (this.me.value) enqueue();
    else this.signedIn.then(enqueue, (cause) => this.talks.rejectSends(cause));
    return sent;
  }

  /** @param {any} conv @returns {any} */
  talk(conv) {
    return this.talks.get(conv);
  }

  /** @param {string} words @param {Conv} [within] @returns {AsyncGenerator<Message>} */
  search(words, within) {
    return search(this, words, { within });
  }

  /** Shows changed rows. @param {Change[]} changes */
  changed(changes) {
    if (changes.some(({ key }) => key === "settings" || key === "blocked")) this.privacyState.show();
    this.talks.show(changes);
    this.emit("changed", changes);
    this.leader?.changed(changes);
  }

  // Files

  /** @param {Parameters<rookery.Chat["openFile"]>} given @returns {Promise<Blob>} */
  async openFile(...given) {
    return (await import("./media/open.js")).openFile(this, ...given);
  }

  /** @param {Message | MediaFile} file @returns {Promise<string>} */
  async fileUrl(file) {
    return (await import("./media/open.js")).fileUrl(this, file);
  }

  // Groups

  /** @param {string} title @param {readonly string[]} members */
  createGroup(title, members) {
    return createGroup(this, title, members);
  }

  /** @param {string} secret */
  joinGroup(secret) {
    return joinGroup(this, secret);
  }

  // Account

  /** @param {Partial<Profile>} [changes] */
  profile(changes) {
    return account.updateProfile(this, changes);
  }

  /** @param {Partial<Settings>} [changes] */
  settings(changes) {
    return this.privacyState.update(changes);
  }

  /** @param {string} user @param {boolean} [on] */
  block(user, on) {
    return this.privacyState.block(user, on);
  }

  /** @param {string} user @param {string} name */
  setNickname(user, name) {
    return this.people.setNickname(user, name);
  }

  /** @param {{ dormant?: boolean }} [options] */
  devices(options) {
    return account.listDevices(this, options);
  }

  /** @param {string} device */
  async removeDevice(device) {
    await this.logOutDevice(device);
  }

  /** @param {string} device */
  logOutDevice(device) {
    return account.removeDevice(this, device);
  }

  /** @param {string} old @param {string} next */
  changePassword(old, next) {
    return account.changePassword(this, old, next);
  }

  logout() {
    return this.#lifecycle.logout();
  }

  /** @param {{ evenUnsent?: boolean }} [options] */
  async signOut(options) {
    for await (const { state } of this.link) if (state !== "opening") break;
    if (this.#lifecycle.hasToken) return account.signOut(this, options);
    return this.#lifecycle.eraseWithoutToken(options?.evenUnsent ? undefined : account.refuseIfUnsent);
  }

  /** @param {{ keepData?: boolean }} [options] */
  logoutEverywhere(options) {
    return account.logoutEverywhere(this, options);
  }

  logoutOthers() {
    return account.logoutOthers(this);
  }

  /** @param {Parameters<rookery.Chat["signal"]>} given */
  signal(...given) {
    return account.sendSignal(this, ...given);
  }

  // Events

  /** @param {string} event @param {(...given: any[]) => void} listener */
  on(event, listener) {
    return register(this.#listeners, [event, listener]);
  }

  /** @param {string} event @param {unknown[]} given */
  emit(event, ...given) {
    for (const [name, listener] of this.#listeners) if (name === event) listener(...given);
  }
}

/** @param {ChatOptions} options @returns {rookery.Chat} */
export const openChat = (options) => new Client(options);
