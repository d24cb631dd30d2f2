// Leader tab: the tab that has the socket. It receives events, stores them, and sends the messages of all tabs.

import { passOn } from "./addressed-messages.js";
import { Wire } from "../network/connection.js";
import { dropOrphanedEdits } from "./edit-drafts.js";
import { EraseRequests, canBeEraseRequest } from "./erase-requests.js";
import { mayErase, orderIn } from "../account/erasure.js";
import { Refusal, offline } from "../network/http.js";
import { loadFiles, loadSend } from "../media/loaders.js";
import { completeStates } from "../conversations/message-actions.js";
import { ExpiryKeeper } from "../messages/expiry-keeper.js";
import { touchedBy } from "../messages/notices.js";
import { Purger } from "../messages/purger.js";
import { migrate } from "../migrations/migration.js";
import { canAddress } from "../model/addressees.js";
import { attachmentOf, isSilent } from "../model/row.js";
import { Dispatcher } from "../outbox/dispatcher.js";
import { confirmedReports, reportOwedReads } from "../outbox/read-reports.js";
import { retryDeletions } from "../outbox/rows.js";
import { isLatePress } from "../conversations/presses.js";
import { Repeater } from "./repeater.js";
import { positionOf } from "../rules/reorder.js";
import { CatchUp, SHORT_BACKLOG } from "../sources/catch-up.js";
import { beginEra } from "../sources/eras.js";
import { RoleKeeper } from "./role-keeper.js";
import { storeEvents, streamChanges } from "../sources/event-log.js";
import { UNBROKEN_LOG, holeChanges, holesOf, locateHoles } from "../sources/holes.js";
import { ListCompletion } from "../sources/list-completion.js";
import { loadConversations } from "../sources/node-list.js";
import { TimerKeeper } from "./timer-keeper.js";

/** @import { Client } from "../chat.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Effect, Fault, Frame } from "../rules/effects.js" */
/** @import { Change, Data, OutboxRow } from "../storage/data.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "attention" | "call" | "data" | "emit" | "history" | "leader" | "link" | "messages" | "name"
 *   | "nodes" | "options" | "post" | "privacyState" | "replaced" | "requestFromLeader" | "requestWithRetry" | "requests"
 *   | "revoked" | "session" | "share" | "signedIn" | "signedOut" | "storageState" | "tables" | "tabs" | "talk" | "talks"
 *   | "unseal" | "user">} Host
 */

/** Pause after an end that needs no login, but that another attempt would probably repeat. All times are in milliseconds. */
const LONG_PAUSE = 30_000;
/** Interval for the check whether the token ends soon. */
const RENEW_EVERY = 60_000;
/** Age of a message that is still worth a notification. */
const FRESH = 60_000;
/** Time from a new connection to the search for files that this device lacks. The start of the page comes first. */
const FILES_AFTER = 10_000;
/** Difference of clocks that the network or a busy device can cause. */
const CLOCK_TOLERANCE = 60_000;
/** Reason text of close code 4304 for a removal that is final. */
const REMOVED = "device removed";

export class Leader {
  #chat;
  /** @type {Data} */
  #data;
  /** @type {Wire | undefined} */
  #wire;
  /** @type {Frame[]} */
  #queue = [];
  /** @type {Dispatcher} */
  dispatcher;
  /** Keeps the messages for bots in their order. */
  #passing = Promise.resolve();
  /** Set while a long backlog arrives. @type {CatchUp | undefined} */
  catchUp;
  #timers;
  #expiries;
  #roles;
  #listCompletion;
  #eraseRequests;
  #repeater;
  /** @type {Promise<import("./file-keeper.js").FileKeeper | void> | undefined} */
  #fileKeeper;
  #isBusy = false;
  #isOver = false;
  #end = new AbortController();
  /** Write of received events, while it runs. @type {Promise<unknown> | undefined} */
  #storing;
  #isListed = true;
  /** Last order to erase this device, not checked yet. @type {string | undefined} */
  #order;
  /** Reply to the last login. */
  #welcome = { n: 0, head: 0, epoch: "" };
  /** Whether the cluster has another log than the store. */
  #isLost = false;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #startTimer;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #tokenTimer;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #listTimer;

  /** Tells the other tabs which node answers, and stores the addresses for the next start. @param {string[]} silent */
  #shareNodes = (silent) => {
    if (silent.length) this.#wire?.redial();
    const { urls } = this.#chat.nodes;
    this.#chat.post({ nodes: { urls, silent } });
    const row = this.#data.session;
    if (row && !this.#isLost && `${row.urls}` !== `${urls}`)
      this.#data.commit([{ table: "self", key: "session", row: { ...row, urls } }]);
  };

  /** @param {Host} chat */
  constructor(chat) {
    this.#chat = chat;
    this.#data = chat.data;
    this.#timers = new TimerKeeper(chat);
    const { signal } = this.#end;
    this.#expiries = new ExpiryKeeper(chat.messages, chat.data, signal);
    this.#roles = new RoleKeeper(chat, signal);
    this.dispatcher = new Dispatcher(
      chat,
      {
        upload: async (cid, options) => (await loadSend()).upload(chat, cid, options),
        encrypt: async (row) => (await import("../seal.js")).encrypt(chat, row),
        isObsolete: ({ kind, at }) => isLatePress(kind, at),
        held: ({ conv }) => this.catchUp?.want(conv),
        accepted: (row, mid) => this.#passToBots(row, mid),
      },
      signal,
    );
    this.#listCompletion = new ListCompletion(chat, signal);
    this.#eraseRequests = new EraseRequests(chat, signal);
    this.#repeater = new Repeater(chat, signal);
    this.purger = new Purger(chat.messages, chat.data, (rows) => this.#forgetCopies(rows), signal);
    migrate(chat.messages, chat.data, signal).catch((error) =>
      console.warn("rookery: cannot update the stored data:", error),
    );
    this.purger.replay(chat.data.tables.outbox.values());
    this.cleanUp();
    chat.nodes.listeners.add(this.#shareNodes);
    this.#start();
  }

  /** @returns {Promise<void>} */
  async #start() {
    const { session, options } = this.#chat;
    clearTimeout(this.#startTimer);
    if (this.#isLost) return this.#drain();
    // Begins at the newest event. Older messages are loaded when the user wants to see them.
    if (!this.#data.position) await this.#loadList();
    // A new connection acknowledges its position.
    if (this.#storing) await Promise.allSettled([this.#storing]);
    if (this.#isOver || this.#isLost || !session) return;
    this.#wire = new Wire(session, { ...options, resume: this.#data.position }, (effect) => this.#handleEffect(effect));
    this.reportAttention();
    this.dispatcher.attach(this.#wire);
  }

  /** Tells the node whether a person attends to any tab. */
  reportAttention() {
    const { isAttended } = this.#chat.attention;
    if (isAttended !== undefined) this.#wire?.run((rules) => rules.attend(isAttended));
  }

  /** Follows the writes of all tabs. @param {Change[]} changes */
  changed(changes) {
    this.dispatcher.changed(changes);
    this.#eraseRequests.changed(changes);
    this.#expiries.changed(changes);
    // This tab applies its own deletions once their records are stored.
    if (!this.#data.unstored.has(changes))
      this.purger.replay(changes.flatMap(({ table, row }) => (table === "outbox" ? [row] : [])));
    if (changes.some(({ row }) => row?.mid && attachmentOf(row)) || this.#fileKeeper)
      this.#keepFiles((keeper) => keeper.changed(changes));
    if (changes.some(({ table, row }) => row && (table === "purges" || table === "edits")))
      queueMicrotask(() => this.cleanUp());
    if (this.#chat.link.value.state === "live") this.#listCompletion.check(touchedBy(changes).keys());
  }

  /** All stored data was read again. */
  reloaded() {
    this.dispatcher.reloaded();
    this.#eraseRequests.run();
    this.purger.replay(this.#data.tables.outbox.values());
    this.cleanUp();
    if (this.#chat.link.value.state === "live") this.#listCompletion.check(this.#chat.messages.conversations);
  }

  /** @param {(keeper: import("./file-keeper.js").FileKeeper) => void} use */
  #keepFiles(use) {
    if (!this.#chat.options.keepFiles || this.#isOver) return;
    this.#fileKeeper ??= import("./file-keeper.js").then(
      ({ FileKeeper }) => (this.#isOver ? undefined : new FileKeeper(this.#chat, this.#end.signal)),
      (error) => console.warn("rookery: cannot load the files of messages:", error),
    );
    void this.#fileKeeper.then((keeper) => keeper && use(keeper));
  }

  /** Removes deleted and erased messages. */
  cleanUp() {
    if (this.#isOver) return;
    dropOrphanedEdits(this.#chat.messages, this.#data, this.#end.signal).catch((error) =>
      console.warn("rookery: cannot remove the edits of deleted messages:", error),
    );
    void this.purger.run();
  }

  /** Deletes the files of removed rows, and what the encryption has of them. @param {Partial<Row>[]} rows */
  async #forgetCopies(rows) {
    const chat = this.#chat;
    const files = async () => {
      const { filesOf } = await loadFiles();
      this.#end.signal.throwIfAborted();
      return filesOf(chat);
    };
    const mids = rows.map(({ mid }) => mid);
    const ids = rows.flatMap((row) => attachmentOf(row)?.id || []);
    // The file of an import can belong to a relation of its message.
    const owners = rows.map((row) => (isSilent(row) && attachmentOf(row) ? row.reply_to : row.mid));
    if (ids.length || rows.some(({ erased }) => erased)) await (await files()).forgetMessages(owners);
    if (ids.length) await (await files()).forget(...ids);
    if (chat.options.seal) await (await import("../seal.js")).deliver(chat, "deleted", mids);
  }

  /** Stops without a trace: another tab has taken over, or the chat was closed. */
  stop() {
    this.#isOver = true;
    this.#end.abort();
    this.#chat.nodes.listeners.delete(this.#shareNodes);
    this.#timers.stop();
    this.#hangUp();
  }

  #hangUp() {
    const wire = this.#wire;
    this.#wire = undefined;
    this.dispatcher.detach();
    this.#expiries.disconnected();
    this.#endCatchUp();
    clearTimeout(this.#startTimer);
    clearTimeout(this.#tokenTimer);
    clearTimeout(this.#listTimer);
    wire?.run((rules) => rules.shut());
  }

  reconnect() {
    const wire = this.#wire;
    if (wire) wire.run((rules) => rules.reconnect());
    else if (this.#startTimer) this.#start();
  }

  /** The cause for which a deletion could not be sent may be gone. */
  repeatDeletions() {
    retryDeletions(this.#chat);
  }

  /** Handles a request of any tab. @param {string} op @param {any} d @param {boolean} [isRepeatable] @returns {Promise<any>} */
  async request(op, d, isRepeatable) {
    const wire = this.#wire;
    // A timer that is late means that the browser has frozen this tab.
    if (op === "delay") return wire?.delay ?? 0;
    if (op === "withdrawn") return this.dispatcher.confirmWithdrawal(d.cid);
    // The rules would keep a single attempt until the next connection, however late.
    if (!wire || (!isRepeatable && !wire.rules.isLive)) throw offline();
    return wire.request(op, d, isRepeatable);
  }

  /** A row of the outbox is stored. */
  submit() {
    this.dispatcher.plan();
  }

  /** Gives a command or a reply in a group to the bots that cannot read it there. @param {OutboxRow} row @param {string} mid */
  #passToBots(row, mid) {
    if (row.sealed?.kind !== "mls" || !canAddress(row.conv, row)) return;
    this.#passing = this.#passing
      .then(() => passOn(this.#chat, row, mid))
      .catch((error) => console.warn("rookery: cannot pass a message on to a bot:", error));
  }

  /** @param {number} head Newest event of the log. */
  #beginCatchUp(head) {
    const waiting = this.dispatcher.connected();
    const { position } = this.#data;
    if (!position || head - position.n <= SHORT_BACKLOG) return;
    this.catchUp = new CatchUp(this.#chat, head, this.dispatcher, this.#end.signal);
    for (const conv of waiting) this.catchUp.want(conv);
  }

  #endCatchUp() {
    this.catchUp?.stop();
    this.catchUp = undefined;
  }

  /** @param {Effect} effect */
  #handleEffect(effect) {
    if (this.#isOver) return;
    if (effect.do === "connected") {
      this.#welcome = effect;
      if (!this.#data.position) this.#storeHole(effect.n, true);
      this.#beginCatchUp(effect.head);
      this.#chat.share({ link: { state: "catching-up", node: effect.node } });
      this.#storeClock();
      this.#expiries.connected(this.#wire?.nodeClock);
      this.#renewToken();
    } else if (effect.do === "disconnected") this.#disconnected(effect);
    else if (effect.do === "fresh") this.#restart(effect);
    else if (effect.do === "tell") this.#receive(effect.frame);
    else if (effect.do === "delayed") this.#chat.share({ delayed: effect });
  }

  /** @param {Frame} frame */
  #receive(frame) {
    if (orderIn(frame)) return void (this.#order = orderIn(frame));
    // Calls go on while the numbered events wait for space.
    if (this.#chat.storageState.isBlocked && !frame.n && frame.ev !== "caught_up") return this.#pass(frame);
    this.#queue.push(this.dispatcher.complete(frame));
    this.#drain();
  }

  /** Gives an event without a number to all tabs. Only a ring that has got this far needs no push. @param {Frame} frame */
  #pass(frame) {
    this.#chat.share({ frame });
    const ring = frame.ev === "signal" && frame.d.ring;
    if (ring) this.#wire?.run((rules) => rules.tell("signal.confirm", { ring }));
  }

  /** @param {Extract<Effect, { do: "disconnected" }>} event */
  #disconnected({ why, retryIn }) {
    // This tab has hung up itself.
    if (why.is === "asked") return;
    this.dispatcher.disconnected();
    this.#expiries.disconnected();
    this.#endCatchUp();
    const { fault, code, reason } = /** @type {{ fault?: Fault, code?: number, reason?: string }} */ (why);
    if (retryIn === undefined) {
      this.#hangUp();
      if (code === 4305) {
        // A tab that was frozen learns this before it learns that another tab has taken over.
        setTimeout(() => {
          if (!this.#isOver) this.#chat.replaced();
        }, 1_000);
        return;
      }
      const { session } = this.#chat;
      if (fault?.code === "unauthenticated" && session?.isRenewable && !session.isTyped && session.token) {
        // The stored token is of no use any more, but the application has given a password or a function.
        session.token = undefined;
        return this.#start();
      }
      const refusal = fault && new Refusal(fault);
      if ((code === 4304 && reason === REMOVED) || fault?.code === "gone") return this.#removed(refusal);
      if (code === 4303 || code === 4304) return this.#chat.revoked();
      // 4101: the application has no newer token.
      if (code === 4101 || fault?.code === "unauthenticated") return this.#chat.signedOut(false, refusal);
      this.#startTimer = setTimeout(() => this.#start(), LONG_PAUSE);
    }
    // The rules go on only if the next attempt can succeed, for example with a new token.
    const refusal = fault && retryIn !== undefined ? { ...fault, retry: true } : fault;
    this.#chat.share({ link: { state: "connecting", retryAt: Date.now() + (retryIn ?? LONG_PAUSE), refusal } });
  }

  /** This device or its account is removed for good. @param {Refusal} [refusal] */
  async #removed(refusal) {
    const isOrdered = await mayErase(this.#chat, this.#order);
    if (this.#isOver) return;
    await (isOrdered ? this.#chat.signedOut(true, refusal) : this.#chat.revoked(refusal));
  }

  /** Stores all received events, and then acknowledges them. */
  async #drain() {
    if (this.#isBusy) return;
    this.#isBusy = true;
    try {
      while (this.#queue.length && !this.#isOver) await this.#storeBatch([...this.#queue]);
      if (this.#isLost && !this.#isOver) await this.#changeLog();
    } catch (error) {
      console.warn("rookery: cannot store received events:", error);
      if (!this.#isOver) this.#startLater();
    } finally {
      this.#isBusy = false;
    }
  }

  /** Begins again at the stored position, after a pause. */
  #startLater() {
    this.#hangUp();
    this.#storing = undefined;
    // No node can send the events of a lost log again.
    if (!this.#isLost) this.#queue = [];
    this.#startTimer = setTimeout(() => this.#start(), LONG_PAUSE);
    this.#chat.share({ link: { state: "connecting", retryAt: Date.now() + LONG_PAUSE } });
  }

  /** @param {Frame[]} received First events of the queue. */
  async #storeBatch(received) {
    const chat = this.#chat;
    const { n, mark } = received.findLast((frame) => frame.n) ?? {};
    const encrypted = received.filter(canBeEraseRequest);
    /** @type {Promise<Row[] | undefined>} */
    const storing = storeEvents(chat, received, {
      signal: this.#end.signal,
      pass: (frame) => this.#pass(frame),
      more: (rows) => {
        // From here on, the position in memory is ahead of the stored one.
        this.#storing = storing;
        const duties = [...this.#eraseRequests.changesFor(encrypted), ...this.#repeater.changesFor(received)];
        return [...this.#changesWith({ n, mark }, rows), ...duties];
      },
    });
    const arrived = await storing;
    this.#storing = undefined;
    this.#queue.splice(0, received.length);
    if (!arrived || this.#isOver) return;
    if (n) this.#wire?.run((rules) => rules.ack(n));
    chat.requests.follow(received);
    const isLive = chat.link.value.state === "live";
    chat.talks.loadAnswered(arrived);
    chat.talks.announce(arrived.filter(({ at }) => isLive || at > Date.now() - FRESH));
    const convs = new Set(received.flatMap((frame) => (frame.n && frame.d?.conv) || []));
    const hasSettings = isLive && convs.has(`u:${chat.user}`);
    if (isLive) this.#roles.check([...convs]);
    if (isLive) this.#repeater.check(convs);
    if (received.some(({ ev }) => ev === "caught_up")) await this.#caughtUp();
    else if (hasSettings) {
      this.#timers.check(chat.messages.conversations);
      await completeStates(chat);
    } else if (isLive) this.#timers.check([...convs]);
    else if (n) this.catchUp?.advanced(received);
  }

  /** Returns the rows that are stored with a batch. @param {Frame} newest Its newest event. @param {Row[]} arrived @returns {Change[]} */
  #changesWith({ n, mark }, arrived) {
    const data = this.#data;
    const { head, epoch } = this.#welcome;
    // A new device without the conversation list gets the whole log.
    const older = this.#isListed || data.position ? undefined : head;
    const changes = [
      ...confirmedReports(this.#chat, this.#wire),
      ...(this.#chat.options.stream ? streamChanges(data, arrived, older) : []),
    ];
    if (n && !this.#isLost) changes.push({ table: "self", key: "position", row: positionOf(n, epoch, mark) });
    return changes;
  }

  /** All missed events are stored. */
  async #caughtUp() {
    const chat = this.#chat;
    await this.#expiries.caughtUp();
    // A program may read an open conversation as soon as the state changes.
    await chat.talks.idle;
    if (this.#isOver) return;
    this.#endCatchUp();
    chat.share({ link: { state: "live", node: chat.link.value.node } });
    void this.#completeList();
    this.dispatcher.caughtUp();
    this.#timers.checkAll();
    this.#repeater.checkAll();
    this.#roles.check(chat.messages.conversations);
    this.#listCompletion.checkAll();
    if (chat.options.keepFiles) setTimeout(() => this.#keepFiles((keeper) => keeper.checkAll()), FILES_AFTER);
    this.#eraseRequests.run();
    this.repeatDeletions();
    this.cleanUp();
    await completeStates(chat);
    await reportOwedReads(chat, this.#end.signal);
    this.submit();
  }

  async #changeLog() {
    await beginEra(this.#chat, this.#welcome, this.#end.signal);
    this.#isLost = false;
    this.#start();
  }

  /** A device whose clock is ahead would otherwise hide disappearing messages before its user has seen them. */
  #storeClock() {
    const ahead = this.#wire?.clockAhead ?? 0;
    if (Math.abs(ahead - this.#data.clockAhead) > CLOCK_TOLERANCE)
      this.#data.commit([{ table: "self", key: "clockAhead", row: ahead }]);
  }

  /** Renews the token in time, and stores it for the next start. */
  async #renewToken() {
    const { session, nodes } = this.#chat;
    const old = session?.token;
    // A failed renewal is repeated at the next check.
    const token = await session?.get("ends").catch(() => old);
    if (!token || this.#isOver) return;
    if (token !== old) {
      // The login repeats the last report, which can have expired.
      this.reportAttention();
      this.#wire?.run((rules) => rules.renewToken(token));
    }
    const row = this.#data.session;
    const next = { ...row, token, urls: nodes.urls, clockAhead: session?.clockAhead };
    if (row?.token !== token) this.#data.commit([{ table: "self", key: "session", row: next }]);
    clearTimeout(this.#tokenTimer);
    this.#tokenTimer = setTimeout(() => this.#renewToken(), RENEW_EVERY);
  }

  /** The cluster cannot continue at the stored position. @param {{ n: number, reason: string }} start */
  #restart({ n, reason }) {
    // The oldest events were deleted. The others follow.
    if (reason !== "unknown_epoch") return this.#storeHole(n);
    this.#hangUp();
    // The queue can have the only copy of the last messages of the old log, so they are stored first.
    this.#isLost = true;
    this.#drain();
  }

  /** The log continues after `upTo`. @param {number} upTo @param {boolean} [isStart] Whether the device has had no events. */
  #storeHole(upTo, isStart) {
    const data = this.#data;
    const after = Math.max(data.position?.n ?? 0, this.#queue.findLast(({ n }) => n)?.n ?? 0);
    const changes = holeChanges(
      data,
      { after, upTo, era: data.era, isStart },
      Date.now() - (this.#wire?.clockAhead ?? 0),
    );
    if (!isStart) changes.push({ table: "self", key: UNBROKEN_LOG });
    if (changes.length) void data.commit(changes);
  }

  /** Loads what the log has not told: the positions of all conversations, and their gaps. */
  async #completeList() {
    clearTimeout(this.#listTimer);
    const hasMissed = holesOf(this.#data).open.some(({ isStart }) => !isStart);
    if (hasMissed || !this.#isListed) await this.#loadList();
    if (this.#isListed && !this.#isOver) await Promise.allSettled([locateHoles(this.#chat, this.#end.signal)]);
    // The list has the expired ranges whose events this device has missed.
    if (hasMissed) this.#repeater.checkAll();
    // Holes stay open after a failure.
    if (this.#wire && holesOf(this.#data).open.length)
      this.#listTimer = setTimeout(() => this.#completeList(), LONG_PAUSE);
  }

  /** Loads the conversation list. The socket works without it, and then sends the whole log. */
  async #loadList() {
    this.#isListed = await loadConversations(this.#chat).then(
      () => true,
      // The request is repeated when the socket has caught up.
      () => false,
    );
  }
}
