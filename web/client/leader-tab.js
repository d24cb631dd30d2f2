// Leader tab: the tab that has the socket. It receives events, stores them, and sends the messages of all tabs.

import { CatchUp, SHORT_BACKLOG } from "./catch-up.js";
import { Wire } from "./connection.js";
import { withoutContentFields } from "./content-fields.js";
import { repeatDeletions } from "./deletion/actions.js";
import { Purger } from "./deletion/purger.js";
import { TimerKeeper } from "./disappearing/timer-keeper.js";
import { beginEra, overdueErasures, repeatedRow } from "./eras.js";
import { mayErase, orderIn } from "./erasure.js";
import { UNBROKEN_LOG } from "./group-readers.js";
import { Refusal, offline } from "./http.js";
import { UNSENT, isSilent, isUnencrypted } from "./kinds.js";
import { noteReaction, reactionsToUser } from "./lists/reactions.js";
import { completeStates } from "./message-actions.js";
import { isLatePress } from "./presses.js";
import { loadConversations } from "./sign-in.js";
import { Turns } from "./storage/turns.js";

/** @import { Conv } from "./rookery.js" */
/** @import { Client } from "./chat.js" */
/** @import { Data, OutboxRow } from "./data.js" */
/** @import { Row } from "./kinds.js" */
/** @import { Effect, Fault, Frame, Letter } from "./rules/effects.js" */

/** Pause after an end that needs no login, but that another attempt would probably repeat. All times are in milliseconds. */
const LONG_PAUSE = 30_000;
const DAY = 86_400_000;
/** Interval for the check whether the token ends soon. */
const RENEW_EVERY = 60_000;
/** Age of a message that is still worth a notification. */
const FRESH = 60_000;
/** Difference of clocks that the network or a busy device can cause. */
const CLOCK_TOLERANCE = 60_000;
/** Reason text of close code 4304 for a removal that is final. */
const REMOVED = "device removed";

/** Whether an event changes a message of an earlier event. @param {Frame} frame */
const isAboutMessage = ({ ev }) => ev === "erased" || ev === "expired";

export class Leader {
  #chat;
  /** @type {Data} */
  #data;
  /** @type {Wire | undefined} */
  #wire;
  /** @type {Frame[]} */
  #queue = [];
  /** Messages that wait for the missed events, by `cid`, with the timer of their conversation before these. @type {Map<string, number | undefined>} */
  #held = new Map();
  /** Set while a long backlog arrives. @type {CatchUp | undefined} */
  catchUp;
  #turns = new Turns();
  #timers;
  #isBusy = false;
  #isOver = false;
  #end = new AbortController();
  /** Write of received events, while it runs. @type {Promise<void> | undefined} */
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

  /** Tells the other tabs which node answers, and stores the addresses for the next start. @param {string[]} silent */
  #shareNodes = (silent) => {
    if (silent.length) this.#wire?.redial();
    const { urls } = this.#chat.nodes;
    this.#chat.post({ nodes: { urls, silent } });
    const row = this.#data.session;
    if (row && !this.#isLost && `${row.urls}` !== `${urls}`)
      this.#data.commit([{ table: "self", key: "session", row: { ...row, urls } }]);
  };

  /** @param {Client} chat */
  constructor(chat) {
    this.#chat = chat;
    this.#data = chat.data;
    this.#timers = new TimerKeeper(chat);
    this.purger = new Purger(chat, this.#end.signal);
    this.purger.checkEdits();
    void this.purger.run();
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
    if (this.#storing) await this.#storing;
    if (this.#isOver || this.#isLost || !session) return;
    this.#wire = new Wire(session, { ...options, resume: this.#data.position }, (effect) => this.#handleEffect(effect));
    this.#reviewClearText();
    for (const row of this.#data.tables.outbox.values()) this.submit(row);
  }

  /** Gives unsent clear text to the encryption again: its conversation may have become encrypted since. */
  #reviewClearText() {
    const isClear = (/** @type {OutboxRow} */ { sealed, kind, body }) =>
      sealed && sealed.kind === kind && sealed.body === body;
    // The user has agreed to send the marked ones as they are.
    const rows = [...this.#data.tables.outbox.values()].filter(
      (row) => isClear(row) && !row.mid && !isUnencrypted(row),
    );
    if (rows.length) this.#data.apply(rows.map(({ sealed, ...row }) => ({ table: "outbox", key: row.cid, row })));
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
    this.#endCatchUp();
    clearTimeout(this.#startTimer);
    clearTimeout(this.#tokenTimer);
    wire?.run((rules) => rules.shut());
  }

  reconnect() {
    const wire = this.#wire;
    if (wire) wire.run((rules) => rules.reconnect());
    else if (this.#startTimer) this.#start();
  }

  /** The cause for which a deletion could not be sent may be gone. */
  repeatDeletions() {
    repeatDeletions(this.#chat);
  }

  /** Handles a request of any tab. @param {string} op @param {any} d @param {boolean} [isRepeatable] */
  async request(op, d, isRepeatable) {
    const wire = this.#wire;
    // A timer that is late means that the browser has frozen this tab.
    if (op === "delay") return wire?.delay ?? 0;
    // False if a node may have the message already.
    if (op === "withdraw") return (wire?.rules.withdraw(d) ?? true) || this.#held.delete(d);
    if (!wire) throw offline();
    return wire.request(op, d, isRepeatable);
  }

  /** Sends a row of the outbox. @param {OutboxRow} row */
  submit({ conv, cid, read, seq, refusal, at, from, key, mid, sealed, progress, ...letter }) {
    const wire = this.#wire;
    if (!wire || refusal || seq < UNSENT) return;
    if (read !== undefined) {
      const inbox = this.#chat.inbox();
      inbox.read(conv, read);
      delete inbox.talk(conv).pastUnread;
      // A request counts as read only on this device, until it is accepted.
      const isWithheld = this.#chat.requests.has(conv);
      if (isWithheld) inbox.put("outbox", cid);
      this.#data.commit(inbox.changes);
      if (!isWithheld) wire.run((rules) => rules.read(conv, read));
      return;
    }
    const change = (/** @type {Partial<Row>} */ changes) => {
      const row = this.#data.tables.outbox.get(cid);
      // The event `sent` may have confirmed the message before.
      if (row && !this.#isOver) this.#data.commit([{ table: "outbox", key: cid, row: { ...row, ...changes } }]);
    };
    if (isLatePress(letter.kind, at)) {
      if (sealed) this.#chat.emit("discarded", sealed.body);
      return void this.#data.commit([{ table: "outbox", key: cid, conv }]);
    }
    // The cluster knows a `cid` for 30 days. An older message could arrive twice.
    if (at < Date.now() - 29 * DAY)
      return change({
        refusal: { code: "unavailable", reasonCode: "unsent_too_long", message: "not sent for a month" },
      });
    if (progress !== undefined) return import("./media/send.js").then((part) => part.upload(this.#chat, cid));
    if (this.#chat.link.value.state !== "live" && !this.catchUp?.released.has(cid)) return this.#hold(conv, cid);
    if (this.#chat.options.seal && !sealed)
      return import("./seal.js").then((part) => part.close(this.#chat, cid, this));
    wire.send(/** @type {Letter} */ ({ to: conv, cid, ...withoutContentFields(letter), ...sealed })).then(
      (ok) => change({ mid: ok.mid, seq: ok.seq, at: ok.at, era: this.#data.era }),
      ({ fault }) => change({ refusal: fault }),
    );
  }

  /** Keeps a message back until the missed messages of its conversation are known. @param {Conv} conv @param {string} cid */
  #hold(conv, cid) {
    if (!this.#held.has(cid)) this.#held.set(cid, this.#data.talk(conv).timer?.ttl_s);
    this.catchUp?.want(conv);
  }

  /** Sends messages that were held. A timer that was set meanwhile holds for them. @param {string[]} cids */
  #release(cids) {
    const { outbox } = this.#data.tables;
    for (const cid of cids) {
      const before = this.#held.get(cid);
      let row = outbox.get(cid);
      if (!this.#held.delete(cid) || !row) continue;
      const ttl = this.#data.talk(row.conv).timer?.ttl_s;
      if (ttl && ttl !== before && !isSilent(row) && ttl < (row.ttl_s ?? Infinity)) {
        // The encrypted content has the timer, too.
        const { sealed } = row;
        const isEncrypted = sealed?.kind === "mls";
        if (isEncrypted) this.#chat.emit("discarded", sealed.body);
        row = { ...row, ttl_s: ttl, ...(isEncrypted && { sealed: undefined }) };
        this.#data.commit([{ table: "outbox", key: cid, row }]);
      }
      this.submit(row);
    }
  }

  /** Returns the held messages of a conversation, and earlier ones that are being encrypted: none may overtake these. @param {Conv} conv */
  #heldIn(conv) {
    const cids = [...this.#data.tables.outbox.values()]
      .filter((row) => row.conv === conv && !row.mid && !row.refusal && row.progress === undefined)
      .map(({ cid }) => cid);
    return cids.slice(0, cids.findLastIndex((cid) => this.#held.has(cid)) + 1);
  }

  /** @param {number} head Newest event of the log. */
  #beginCatchUp(head) {
    const { position, tables } = this.#data;
    if (!position || head - position.n <= SHORT_BACKLOG) return;
    const outbox = { heldIn: this.#heldIn.bind(this), release: this.#release.bind(this) };
    this.catchUp = new CatchUp(this.#chat, head, outbox, this.#turns, this.#end.signal);
    for (const { conv, cid } of tables.outbox.values()) if (this.#held.has(cid)) this.catchUp.want(conv);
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
      this.#beginCatchUp(effect.head);
      this.#chat.share({ link: { state: "catching-up", node: effect.node } });
      this.#storeClock();
      this.#renewToken();
    } else if (effect.do === "disconnected") this.#disconnected(effect);
    else if (effect.do === "fresh") this.#restart(effect.reason);
    else if (effect.do === "tell") this.#receive(effect.frame);
    else if (effect.do === "delayed") this.#chat.share({ delayed: effect });
  }

  /** @param {Frame} frame */
  #receive(frame) {
    if (orderIn(frame)) return void (this.#order = orderIn(frame));
    // Calls go on while the numbered events wait for space.
    if (this.#chat.storageState.isBlocked && !frame.n && frame.ev !== "caught_up") return this.#chat.share({ frame });
    this.#queue.push(frame);
    this.#drain();
  }

  /** @param {Extract<Effect, { do: "disconnected" }>} event */
  #disconnected({ why, retryIn }) {
    // This tab has hung up itself.
    if (why.is === "asked") return;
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
      if (code === 4101 || fault?.code.startsWith("un")) return this.#chat.signedOut(false, refusal);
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
      while (this.#queue.length && !this.#isOver) {
        const received = [...this.#queue];
        const convs = [...new Set(received.flatMap(({ n, d }) => (n && d?.conv) || []))];
        await this.#turns.take(convs, () => this.#data.recent.during(() => this.#storeBatch(received)));
      }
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
    // After a logout, any access would create the database again.
    if (this.#isOver) return;
    const isCaughtUp = received.some(({ ev }) => ev === "caught_up");
    const { frames: overdue, changes } = isCaughtUp ? overdueErasures(this.#data) : { frames: [], changes: [] };
    const batch = [...received, ...overdue];
    // Events about messages that are already stored.
    const stored = await Promise.all(
      batch.map((frame) =>
        isAboutMessage(frame) ? chat.talk(frame.d.conv).storedRowAlone(frame.d.mid) : repeatedRow(chat, frame),
      ),
    );
    this.#queue.splice(0, received.length);
    await chat.unseal(
      batch.filter((frame, i) => !stored[i] || isAboutMessage(frame)),
      true,
    );
    changes.push(...(await chat.requests.findIn(received)));
    const reactions = await reactionsToUser(
      chat,
      this.#isOver ? [] : batch.filter((frame, i) => frame.n && !stored[i]),
    );
    // The next leader gets these events again.
    if (this.#isOver) return;
    const inbox = chat.inbox();
    let n = 0;
    for (const [i, frame] of batch.entries()) {
      n = frame.n ?? n;
      let isKnown = false;
      try {
        isKnown = (!!frame.n || overdue.includes(frame)) && inbox.add(frame, stored[i]);
        if (reactions.has(frame)) noteReaction(inbox.talk(frame.d.conv), frame.d, this.#data);
      } catch {
        // An event that this version cannot read must not stop those after it.
      }
      if (!isKnown && frame.ev !== "caught_up") chat.share({ frame });
    }
    for (const { cid, conv, read } of this.#data.tables.outbox.values()) {
      if (read !== undefined && this.#wire?.rules.isReported(conv, read)) inbox.put("outbox", cid);
    }
    // A new device without the conversation list gets the whole log.
    if (chat.options.stream) inbox.listArrived(this.#isListed || this.#data.position ? undefined : this.#welcome.head);
    if (n && !this.#isLost) inbox.put("self", "position", { n, epoch: this.#welcome.epoch });
    await (this.#storing = this.#data.commit([...inbox.changes, ...changes], this.#end.signal));
    this.#storing = undefined;
    if (this.#isOver) return;
    if (n) this.#wire?.run((rules) => rules.ack(n));
    chat.requests.follow(received);
    const { state, node } = chat.link.value;
    for (const row of inbox.unread) if (state === "live" || row.at > Date.now() - FRESH) chat.talks.announce(row);
    if (isCaughtUp) {
      this.#endCatchUp();
      chat.share({ link: { state: "live", node } });
      if (!this.#isListed) this.#loadList();
      this.#release([...this.#held.keys()]);
      this.#timers.checkAll();
      this.repeatDeletions();
      void this.purger.run();
    } else if (state === "live")
      this.#timers.check(inbox.changes.flatMap(({ table, row }) => (table === "talks" ? row.conv : [])));
    else if (n) this.catchUp?.advanced(received);
    if (isCaughtUp || (state === "live" && received.some(({ d }) => d?.conv === `u:${chat.user}`)))
      completeStates(chat);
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
    if (token !== old) this.#wire?.run((rules) => rules.renewToken(token));
    const row = this.#data.session;
    const next = { ...row, token, urls: nodes.urls, clockAhead: session?.clockAhead };
    if (row?.token !== token) this.#data.commit([{ table: "self", key: "session", row: next }]);
    clearTimeout(this.#tokenTimer);
    this.#tokenTimer = setTimeout(() => this.#renewToken(), RENEW_EVERY);
  }

  /** The cluster cannot continue at the stored position. @param {string} reason */
  #restart(reason) {
    // The oldest events were deleted. The others follow, and then the list has the positions of all conversations.
    if (reason !== "unknown_epoch") {
      this.#isListed = false;
      return void this.#data.commit([{ table: "self", key: UNBROKEN_LOG }]);
    }
    this.#hangUp();
    // The queue can have the only copy of the last messages of the old log, so they are stored first.
    this.#isLost = true;
    this.#drain();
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
