// Lifecycle of a chat: opens the stored data of a user at a login, and closes it at the end of the session.

import { Session } from "../network/connection.js";
import { Refusal, offline } from "../network/http.js";
import { EMPTY_INDEX } from "../messages/kind-index.js";
import { newDeviceName } from "../model/device-name.js";
import { changesSince } from "../outbox/withdrawals.js";
import { lastUserOf, rememberUser, userOf } from "./sign-in.js";
import { Data } from "../storage/data.js";
import { indexedDbStore } from "../storage/indexed-db.js";
import { Locks } from "../storage/locks.js";
import { REASON, memoryStore } from "../storage/memory-store.js";
import { SideStore } from "../storage/side-store.js";
import { Tabs } from "../tabs/tabs.js";
import { timerDelay } from "../timer-delay.js";

/** @import { Link, Login } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** @import { SessionRow } from "../storage/data.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "announce" | "changed" | "data" | "handleNotice" | "lead" | "leader" | "link" | "list"
 *   | "me" | "messages" | "name" | "nodes" | "options" | "people" | "post" | "privacyState" | "reload" | "remember"
 *   | "remembered" | "replaced" | "session" | "stop" | "storage" | "storageState" | "tables" | "tabs" | "talks"
 *   | "user">} Host
 */
/** Parts of a session that starts. `isNew`: whether to check the login. @typedef {{ user: string, session: Session, data: Data, isNew?: boolean }} Start */

/** Time in which the stored data can be read. Later, the user can go on without it. All times are in milliseconds. */
const STORE_WAIT = 5_000;
/** Time for which a logout waits until its token is deleted from a full store. */
const LOGOUT_WAIT = 1_000;
/** Time for which a logout waits until a node has revoked its token. */
const REVOKE_WAIT = 5_000;
/** First and longest pause after a start that has failed. */
const RETRY_FIRST = 1_000;
const RETRY_MAX = 30_000;
/** Reason for a logout that keeps the data. */
const REVOKED = {
  code: "unauthenticated",
  reasonCode: "logged_out",
  message: "this device was logged out; sign in again",
};

/** Returns the reason for which a chat does not connect without help. @param {Link} link */
export function endOf({ state, refusal }) {
  if (refusal && !refusal.retry) return refusal;
  if (state === "signed-out" && !refusal)
    return new Refusal({ code: "unauthenticated", message: "no user is signed in" });
  if (state === "elsewhere") return new Refusal({ code: "conflict", message: "another program uses this device" });
  if (state === "closed")
    return new Refusal({ code: "unavailable", reasonCode: "closed", message: "the chat is closed" });
}

/** Reads the store of an application. Going on without it would make this a new device, with new keys. @param {Data} data */
async function loadOwn(data) {
  await data.load().catch((error) => {
    throw new Refusal({ ...REASON, message: `the option \`store\` cannot be read: ${error?.message ?? error}` });
  });
  return data;
}

/** Returns the stored session of a user. The application can have one store for all users. @param {Data} data @param {string} [user] */
const sessionRowOf = ({ session }, user) => (user && session?.user !== user ? undefined : session);

/** Deletes the stored token. The data is then shown only after a login. @param {Data} data */
async function deleteToken(data) {
  if (!data.session) return;
  const row = { ...data.session, token: "" };
  await data.commit([{ table: "self", key: "session", row }], AbortSignal.timeout(LOGOUT_WAIT));
}

/** Ends the session in the tabs of a database, from a tab that is not one of them yet. @param {string} name */
function announceEnd(name) {
  const channel = new BroadcastChannel(name);
  channel.postMessage({ isEnd: true });
  channel.close();
}

export class Lifecycle {
  #chat;
  #closing = new AbortController();
  /** Next attempt of a first start that has failed. @type {{ timer: ReturnType<typeof setTimeout>, run(): void } | undefined} */
  #retry;
  /** Session of the newest start. @type {Session | undefined} */
  #attempt;
  /** Stored data that is shown without a token, and the unsent messages that it had then. @type {{ data: Data, unsent: Set<string> } | undefined} */
  #offline;
  /** Channel on which the data that is shown without a token hears the logout of another tab. @type {BroadcastChannel | undefined} */
  #offlineChannel;
  /** User whose data is shown, or was shown since the last login began. */
  #lastUser = "";

  /** @param {Host} chat */
  constructor(chat) {
    this.#chat = chat;
  }

  /** Aborted when the application closes the chat. */
  get signal() {
    return this.#closing.signal;
  }

  /** Whether a session runs that can call a node. */
  get hasToken() {
    return !!this.#chat.session && !this.#offline;
  }

  /** Starts with the options of the chat. Repeats this while the cluster or the function for tokens fails. */
  async begin(pause = RETRY_FIRST) {
    const { login } = this.#chat.options;
    const starting = this.start(login);
    const attempt = this.#attempt;
    const isCurrent = () => !this.signal.aborted && attempt === this.#attempt;
    await starting.catch(async (error) => {
      const hasFunction = typeof Object(login).token === "function";
      const mayPass = error instanceof Refusal ? error.retry : hasFunction;
      const user = attempt && lastUserOf(this.#chat, attempt);
      if (mayPass && (user || (hasFunction && !attempt?.token))) await this.#openOffline(isCurrent, user);
      if (!isCurrent()) return;
      const run = () => void this.begin(Math.min(2 * pause, RETRY_MAX));
      if (mayPass) this.#retry = { timer: setTimeout(run, timerDelay(pause)), run };
      const refusal = new Refusal({ code: "unavailable", message: `${error?.message ?? error}`, retry: true });
      if (!mayPass || !this.#offline) return this.end(false, mayPass && !error?.retry ? refusal : error);
      this.#chat.link.set({ state: "connecting", retryAt: Date.now() + pause, refusal });
    });
  }

  /**
   * Shows the stored data of a user. The next token can be that of another user, so this session never gets one.
   *
   * @param {() => boolean} isCurrent Whether no later start has begun.
   * @param {string} [expected] Probable user of a token that no node has checked yet. Default: the previous user.
   */
  async #openOffline(isCurrent, expected) {
    const chat = this.#chat;
    const user = expected ?? chat.remembered();
    if (chat.session || !isCurrent() || !(user || chat.options.store)) return;
    const session = new Session(chat.nodes, { token: () => Promise.reject(offline()) });
    const name = `${chat.name} ${user}`;
    // The next start reports a store that cannot be read.
    const { data } = await this.#loadData(name, chat.options.login).catch(() => ({
      data: undefined,
    }));
    // A logout has hidden the data until the next login.
    if (!data?.session?.token || !isCurrent()) return;
    // The application can have one store for all users.
    if (expected && data.session.user !== expected) return;
    this.#offline = { data, unsent: new Set(data.tables.outbox.keys()) };
    if (data.side) {
      this.#offlineChannel = new BroadcastChannel(name);
      this.#offlineChannel.onmessage = ({ data: notice }) => {
        if (!notice.isEnd) return;
        this.#cancelStart();
        void this.end(false, notice.fault && new Refusal(notice.fault));
      };
    }
    this.#show(data, session, data.session);
  }

  /** @param {Data} data @param {Session} session @param {SessionRow} row */
  #show(data, session, { user, device }) {
    const chat = this.#chat;
    chat.data = data;
    chat.session = session;
    this.#lastUser = user;
    chat.remember(user);
    chat.privacyState.show();
    chat.people.showNicknames();
    chat.me.set({ user, device });
    chat.list.refresh();
    chat.link.set({ state: "connecting" });
  }

  /** Gives the messages that were written without a token to the tab with the socket. @param {Set<string>} older */
  #shareOfflineMessages(older) {
    const changes = changesSince(this.#chat.data, older);
    // Without an announcement, the notice counts as late: that tab may have read and sent these rows already.
    if (changes.length) this.#chat.post({ written: Math.random(), changes });
  }

  /** Makes the next attempt of a failed start now. */
  retry() {
    this.#retry?.run();
  }

  /** Starts a session. @param {Login} [login] Default: the stored one. @param {boolean} [isNew] Whether to check the password. */
  async start(login, isNew) {
    const chat = this.#chat;
    this.#cancelRetry();
    this.#lastUser = chat.user;
    const session = (this.#attempt = new Session(chat.nodes, login));
    session.onOtherUser = (other, token) => {
      rememberUser(chat, other, token);
      if (session === chat.session) void this.#endInAllTabs(session.refusal);
    };
    session.isTyped = !!isNew && !!login && "password" in login;
    let user = chat.remembered();
    if (login && "user" in login) user = login.user;
    else if (login) {
      // The application's function for tokens may use the chat, so `openChat` must return first.
      await Promise.resolve();
      user = await userOf(chat, session);
    }
    if (user || chat.options.store) await this.#open(user, session, isNew);
    else this.end();
  }

  /** Ends a session whose token was revoked, in all tabs. Keeps the data. */
  async revoke(refusal = new Refusal(REVOKED)) {
    const { data, session } = this.#chat;
    if (!session) return;
    // Another tab may have stored a newer login.
    if (data.session?.token === session.token) await this.#endInAllTabs(refusal);
    else await this.end(false, refusal);
  }

  /** Ends the session in all tabs, and also a start that is still running. Keeps the device and its data. */
  async logout() {
    const chat = this.#chat;
    const { session, tabs } = chat;
    const user = chat.user || this.#attempt?.user || chat.remembered();
    const name = `${chat.name} ${user}`;
    const hasOwnToken = (session ?? this.#attempt)?.login?.token;
    if (session) session.refusal = new Refusal(REVOKED);
    this.#cancelStart();
    if (!session && !user && !chat.options.store) return this.end();
    const { data } = session ? chat : await this.#loadData(name);
    const token = session?.token ?? data.session?.token;
    if (tabs) await this.#endInAllTabs();
    else {
      chat.lead(false);
      await deleteToken(data);
      if (data.side) announceEnd(name);
      if (session === chat.session) await this.end();
    }
    // The application may use its own token again.
    if (!token || hasOwnToken) return;
    await chat.nodes
      .call("POST /v1/logout", {}, token, { signal: AbortSignal.timeout(REVOKE_WAIT) })
      .catch((error) => console.warn("rookery: cannot revoke the token:", error));
  }

  /**
   * Erases the data that was shown last, in all tabs, and ends a running start. The device stays in the account.
   *
   * @param {(data: Data) => void} [check] Throws if the data must stay.
   */
  async eraseWithoutToken(check) {
    const chat = this.#chat;
    const user = this.#lastUser;
    const name = `${chat.name} ${user}`;
    const { data } = chat.session || !user ? chat : await this.#loadData(name);
    // The application can have one store for all users.
    const isErased = !!user && (!chat.options.store || !!sessionRowOf(data, user));
    if (isErased) check?.(data);
    this.#cancelStart();
    if (data.side) announceEnd(name);
    await this.end(isErased, undefined, data);
  }

  /** Ends a running start and its retries, which would sign the user in again. */
  #cancelStart() {
    if (this.#attempt) this.#attempt.refusal = new Refusal(REVOKED);
    this.#attempt = undefined;
    this.#cancelRetry();
  }

  /** Deletes the stored token, and ends the session in all tabs. Keeps the data. @param {Refusal} [refusal] */
  async #endInAllTabs(refusal) {
    const chat = this.#chat;
    const { data, session } = chat;
    chat.lead(false);
    await deleteToken(data);
    chat.post({ isEnd: true, fault: refusal?.reasonCode === "session_ended" ? refusal.fault : undefined });
    if (session === chat.session) await this.end(false, refusal);
  }

  /**
   * Ends the session.
   *
   * @param {boolean} [isErased] Whether to delete the data.
   * @param {Refusal} [refusal]
   * @param {Data} [data] Data of the session, if a node may have ended the session in the meantime.
   */
  async end(isErased = false, refusal, { store } = this.#chat.data) {
    const chat = this.#chat;
    if (isErased) chat.post({ isEnd: true });
    this.#clear();
    if (isErased) {
      chat.remember();
      await store?.erase();
    }
    chat.link.set({ state: "signed-out", refusal, isErased });
  }

  /** Closes the chat for good. The session stays stored. */
  close() {
    this.#closing.abort();
    this.#cancelRetry();
    this.#offlineChannel?.close();
    this.#chat.stop();
    this.#chat.link.set({ state: "closed" });
  }

  #cancelRetry() {
    clearTimeout(this.#retry?.timer);
    this.#retry = undefined;
  }

  /** @param {string | undefined} user @param {Session} session @param {boolean} [isNew] */
  async #open(user, session, isNew) {
    const chat = this.#chat;
    const name = `${chat.name} ${user}`;
    const shown = this.#offline;
    // The store must have the messages that were written without a token.
    if (shown) await shown.data.idle;
    const { data, refusal } = await this.#loadData(name, session.login);
    if (this.signal.aborted) return;
    const old = sessionRowOf(data, user);
    if (!session.login && !old?.token) {
      if (!old && data.side?.device) chat.storage.set("evicted");
      return this.end(false, old ? new Refusal(REVOKED) : refusal);
    }
    const start = { user: user ?? old?.user ?? "", session, data, isNew };
    if (old || refusal || !globalThis.navigator?.locks) await this.#establish(start);
    else await this.#establishUnderLock(start, new Locks(name));
    // The chat may have ended while the store was full.
    if (data !== chat.data || this.signal.aborted || session.refusal) return;
    // Tabs share only the browser's database.
    if (chat.options.store || refusal) return void chat.lead(true);
    chat.tabs = new Tabs(chat, name);
    chat.post({ isNew: true });
    if (shown) this.#shareOfflineMessages(shown.unsent);
  }

  /** Creates the device, unless another tab is first. @param {Start} start @param {Locks} locks */
  async #establishUnderLock(start, locks) {
    for (let isDone = false; !isDone;) {
      const lock = new AbortController();
      isDone = await locks.hold(["session"], lock, async () => {
        await start.data.load();
        return this.#establish(start, lock.signal);
      });
    }
  }

  /**
   * Joins user, device and store, and shows the data. Resolves with false if it has lost the lock before its write.
   *
   * @param {Start} start @param {AbortSignal} [lost] Aborted when another tab takes the lock.
   */
  async #establish({ user, session, data, isNew }, lost) {
    const chat = this.#chat;
    const old = sessionRowOf(data, user);
    const evicted = old ? undefined : data.side?.device;
    const earlier = session.device.device;
    const device = old?.device ?? (earlier || newDeviceName());
    // During a slow login, another tab has created the device. The token of that login names the wrong one.
    const isOvertaken = !!earlier && earlier !== device && !session.login?.token;
    if (isOvertaken) session.token = undefined;
    session.bind(user, { device, label: chat.options.label });
    // A wrong password changes nothing for the present user.
    if ((isNew && !isOvertaken) || data.session !== old) await session.get("start");
    else session.resume(old);
    // The keys of that device are lost. While the cluster lists it, this device would wait for its approval.
    if (isNew && evicted) {
      await session
        .call("DELETE /v1/devices/{device}", { device: evicted })
        .catch((error) => console.warn("rookery: cannot remove the evicted device:", error));
    }
    if (this.signal.aborted || session.refusal) return true;
    if (lost?.aborted) return false;
    if (this.#offline && user !== chat.user)
      chat.talks.rejectSends(new Refusal({ code: "unauthenticated", message: "another user has signed in" }));
    this.#clear();
    chat.storage.set("ok");
    if (data.session !== old) {
      await data.store?.erase();
      await data.load();
    }
    chat.nodes.learn(old?.urls ?? []);
    /** @type {SessionRow} */
    const row = {
      user,
      device,
      token: session.token ?? "",
      urls: chat.nodes.urls,
      clockAhead: session.clockAhead,
    };
    this.#show(data, session, row);
    const index = data.tables.self.size || chat.messages.conversations.length ? [] : EMPTY_INDEX;
    if (isNew || !old) await data.commit([{ table: "self", key: "session", row }, ...index]);
    if (data.side && data === chat.data && !this.signal.aborted) data.side.device = device;
    return true;
  }

  /**
   * Reads the stored data. If the browser fails to, returns empty data in memory, with the reason.
   *
   * @param {string} name Name of the database.
   * @param {Login} [login] For another start, if the store is only slow.
   * @returns {Promise<{ data: Data, refusal?: Refusal }>}
   */
  async #loadData(name, login) {
    const chat = this.#chat;
    const { store } = chat.options;
    if (store) return { data: await loadOwn(new Data(store, chat)) };
    const database = indexedDbStore(
      name,
      () => this.#checkStore(data),
      (failure) => chat.storageState.report(database, failure),
    );
    const locks = globalThis.navigator?.locks && new Locks(name);
    /** @type {Data} */
    const data = new Data(database, chat, { side: new SideStore(name), locks });
    const loading = data.load();
    const timeout = new Promise((_, reject) => {
      AbortSignal.timeout(STORE_WAIT).onabort = reject;
    });
    try {
      await Promise.race([loading, timeout]);
      return { data };
    } catch {
      // Node.js has no IndexedDB, some browsers forbid it in private windows, and a damaged one does not answer.
      loading.then(
        () => {
          // The store was only slow. A logout has ended all attempts.
          if (!chat.session && this.#attempt)
            this.start(login).catch((error) => console.warn("rookery: cannot start:", error));
        },
        () => {
          // The returned refusal reports this failure.
        },
      );
      return { data: new Data(memoryStore(), chat), refusal: new Refusal(REASON) };
    }
  }

  /** Ends the session if the browser has deleted the database of the open chat. @param {Data} data */
  async #checkStore(data) {
    // A database that cannot be read may still have its rows.
    const rows = await data.store?.read("self", { from: "session", to: "session" }).catch(() => data.probe());
    if (!rows || rows.length || data !== this.#chat.data) return;
    this.#clear();
    this.#chat.storage.set("evicted");
    await this.end();
  }

  /** Stops everything, and shows nothing of the user any more. */
  #clear() {
    const chat = this.#chat;
    chat.stop();
    this.#offline = undefined;
    this.#offlineChannel?.close();
    if (!chat.session) return;
    chat.session = undefined;
    chat.data = new Data();
    chat.me.set(undefined);
    chat.privacyState.show();
    chat.people.showNicknames();
    chat.list.refresh();
    chat.talks.reset();
  }
}
