// Dispatcher: moves the rows of all tabs through their stages, and gives them to the socket. Runs in the tab with the socket.
//
// Promises: a message is stored as "maybe sent" before its first frame. The messages of a conversation are encrypted and sent in
// the order of their rows. Only a file and the messages behind it are overtaken, as `order.js` and `stall-watch.js` permit.
// After each change, one pass over the rows decides the next steps. No step calls the one after it.

import { withoutContentFields } from "../model/content-fields.js";
import { isChange } from "../model/row.js";
import { covers, isWithdrawalChange, withdrawalsIn } from "../model/withdrawal.js";
import { Eraser } from "./eraser.js";
import { keepsItsPlace, waitsForFiles } from "./order.js";
import { Queues } from "./queues.js";
import { sendReport } from "./read-reports.js";
import { move, moveAll, removalOf } from "./rows.js";
import { isUnsent, stageOf } from "./stages.js";
import { StallWatch } from "./stall-watch.js";
import { withdraw, withdrawalOf } from "./withdrawals.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Frame, SendRequest } from "../rules/effects.js" */
/** @import { Change, OutboxRow } from "../storage/data.js" */
/** @import { TabHost } from "./host.js" */
/** @import { Wire as ReportWire } from "./read-reports.js" */
/** @import { Event } from "./stages.js" */
/** @typedef {ReportWire & { send(request: SendRequest): Promise<any>, request(op: string, d: unknown): Promise<unknown> }} Wire */
/**
 * Work that other parts of the library do for a row.
 *
 * @typedef {object} Steps
 * @property {(cid: string, options: { signal: AbortSignal, onAdvance(): void }) => Promise<void>} upload
 * @property {(row: OutboxRow) => Promise<Event | undefined>} encrypt
 * @property {(row: OutboxRow) => boolean} isObsolete Whether a message is of no use any more.
 * @property {(row: OutboxRow) => void} held Called when a message begins to wait for the missed events.
 * @property {(row: OutboxRow, mid: string) => void} accepted
 */

/** The cluster knows a `cid` for 30 days. An older message could arrive twice. In milliseconds. */
const UNSENT_MAX = 29 * 86_400_000;
const TOO_OLD = { code: "unavailable", reasonCode: "unsent_too_long", message: "not sent for a month" };

export class Dispatcher {
  #chat;
  #data;
  #steps;
  #signal;
  #eraser;
  #stalls;
  /** @type {Wire | undefined} */
  #wire;
  /** Whether the socket has delivered all missed events. */
  #isLive = false;
  #isPlanned = false;
  /** Number of running reads that can bring an earlier row. */
  #awaitedReads = 0;
  /** Messages that have changed since the last pass. Undefined if any can have. @type {Set<string> | undefined} */
  #changed;
  /** Rows that have steps left. Undefined if the next pass must find them in the table. @type {Queues | undefined} */
  #queues;
  /** Messages that have surely reached no node. @type {Set<string>} */
  #unsent = new Set();
  /** Messages that wait for the missed events, with the timer of their conversation before these. @type {Map<string, number | undefined>} */
  #held = new Map();
  /** Messages that need not wait for the rest of a long backlog. @type {Set<string>} */
  #released = new Set();
  /** Messages whose upload has begun. One that has ended without a result begins again with the next connection. @type {Map<string, "running" | "ended">} */
  #uploads = new Map();
  /** The same for the conversations in which a message is being encrypted. @type {Map<Conv, "running" | "ended">} */
  #encryptions = new Map();
  /** Messages that the socket has been given. @type {Map<string, { request: SendRequest, isAnswered: boolean }>} */
  #sends = new Map();
  /** Read reports that the socket has been given. @type {WeakSet<OutboxRow>} */
  #reports = new WeakSet();

  /** @param {TabHost} chat @param {Steps} steps @param {AbortSignal} signal Aborted when this tab loses the socket. */
  constructor(chat, steps, signal) {
    this.#chat = chat;
    this.#data = chat.data;
    this.#steps = steps;
    this.#signal = signal;
    this.#eraser = new Eraser(chat, () => this.#isLive, signal);
    this.#stalls = new StallWatch(
      () => this.#wire?.request("ping", {}),
      () => this.plan(),
    );
    this.plan();
  }

  get #rows() {
    return this.#data.tables.outbox;
  }

  // Connection

  /** @param {Wire} wire */
  attach(wire) {
    this.#wire = wire;
    this.#reports = new WeakSet();
    // The conversation of unconfirmed clear text may have become encrypted since.
    void moveAll(this.#chat, { is: "reviewed" }, this.#signal).then(() => this.plan());
    this.#dispatch();
  }

  /** The socket has logged in. Returns the conversations whose messages wait for its backlog. */
  connected() {
    this.#dispatch();
    return new Set([...this.#held.keys()].flatMap((cid) => this.#rows.get(cid)?.conv ?? []));
  }

  /** Returns the messages of a conversation that wait for the missed events. @param {Conv} conv */
  heldIn(conv) {
    return [...this.#held.keys()].filter((cid) => this.#rows.get(cid)?.conv === conv);
  }

  /** Sends messages that were held. A timer that was set meanwhile holds for them. @param {readonly string[]} cids */
  release(cids) {
    for (const cid of cids) {
      const [before, row] = [this.#held.get(cid), this.#rows.get(cid)];
      if (!this.#held.delete(cid) || !row) continue;
      if (!this.#isLive) this.#released.add(cid);
      const ttl_s = this.#timerOf(row);
      if (ttl_s && ttl_s !== before) void this.#move(cid, { is: "timer", ttl_s });
      if (row.sealed && !this.#rows.get(cid)?.sealed) this.#chat.emit("discarded", row.sealed.body);
    }
    this.plan();
  }

  /** All missed events are stored. */
  caughtUp() {
    this.#isLive = true;
    for (const steps of [this.#uploads, this.#encryptions])
      for (const [key, state] of steps) if (state === "ended") /** @type {Map<string, string>} */ (steps).delete(key);
    this.release([...this.#held.keys()]);
    this.#eraser.run();
  }

  /** The connection is lost. Its rules resend the messages that they have. */
  disconnected() {
    this.#isLive = false;
    this.#queues = undefined;
    this.#released.clear();
    this.#stalls.watch([]);
    this.plan();
  }

  /** The rules have stopped, and have forgotten their messages. */
  detach() {
    this.#wire = undefined;
    this.#sends.clear();
    this.disconnected();
  }

  /** Adds the content that a node leaves out of the event `sent`. A withdrawn message has no row with it. @param {Frame} frame @returns {Frame} */
  complete(frame) {
    const request = frame.ev === "sent" && !frame.d?.erased && this.#sends.get(frame.d?.cid)?.request;
    if (!request) return frame;
    const { kind, body, reply_to, client } = request;
    return { ...frame, d: { kind, body, reply_to, client, ...frame.d } };
  }

  // Tabs

  /** Follows the writes of all tabs. @param {Change[]} changes */
  changed(changes) {
    for (const { table, key, row, sent, isNew } of changes) {
      if (table !== "outbox") continue;
      this.#changed?.add(`${key}`);
      if (!row) this.#queues?.delete(`${key}`);
      if (isNew) this.#unsent.add(row.cid);
      // The tab that has had the socket before can still be sending.
      else if (sent || (row && !isUnsent(row))) this.#unsent.delete(`${key}`);
    }
    if (changes.some(isWithdrawalChange)) this.#changed = undefined;
    this.#eraser.changed(changes);
    if (changes.some((change) => change.table === "outbox" || isWithdrawalChange(change))) this.plan();
  }

  /** All rows were read again. */
  reloaded() {
    this.#changed = undefined;
    this.#eraser.run();
    this.plan();
  }

  /** Sends nothing until a read of the rows has ended. @param {Promise<unknown>} reading */
  async waitFor(reading) {
    this.#awaitedReads++;
    await reading;
    this.#awaitedReads--;
    this.plan();
  }

  /** Returns whether no node will ever have a message that a tab has withdrawn. @param {string} cid */
  confirmWithdrawal(cid) {
    const withdrawal = withdrawalOf(this.#data, cid);
    const isNowhere = !!withdrawal && this.#unsent.has(cid);
    // A write of this tab can have overtaken that of the other one.
    if (withdrawal) void withdraw(this.#data, withdrawal, { isNowhere, signal: this.#signal });
    return isNowhere;
  }

  // Passes

  /** Plans a pass. Many changes share one. */
  plan() {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    queueMicrotask(() => {
      this.#isPlanned = false;
      this.#dispatch();
    });
  }

  #dispatch() {
    if (this.#signal.aborted) return;
    this.#reviewChanged();
    const wire = this.#wire;
    if (!wire || this.#awaitedReads) return;
    const writes = [...this.#data.unstored].flat().filter(({ table }) => table === "outbox");
    const unstored = new Set(writes.map(({ key }) => key));
    /** Conversations with an earlier message that has not been sent, and those with an earlier file. @type {Set<Conv>[]} */
    const [behindMessage, behindFile] = [new Set(), new Set()];
    const awaited = [];
    for (const cid of this.#cidsToVisit(behindMessage)) {
      const row = this.#rows.get(cid);
      if (!row || !this.#hasSteps(row)) {
        this.#queues?.delete(cid);
        continue;
      }
      const [{ conv }, stage] = [row, stageOf(row)];
      const isStored = !unstored.has(cid);
      if (stage === "report") {
        // Another tab can store a newer report while this one removes the confirmed one.
        if (!writes.some((write) => write.row && write.key === cid)) this.#report(wire, row);
      } else if (this.#steps.isObsolete(row)) this.#drop(row);
      else if (row.at < Date.now() - UNSENT_MAX) void this.#move(cid, { is: "refused", fault: TOO_OLD });
      else if (stage === "uploading") {
        if (isStored) this.#upload(cid);
        if (!this.#chat.options.keepOrder || !keepsItsPlace(row) || this.#stalls.isStalled(cid)) continue;
        behindFile.add(conv);
        if (isStored) awaited.push(cid);
      } else {
        const isHeld = this.#hold(row);
        if (behindFile.has(conv) && waitsForFiles(row)) continue;
        if (isHeld || !isStored || behindMessage.has(conv) || !this.#prepare(row)) behindMessage.add(conv);
        else this.#send(wire, row);
      }
    }
    this.#stalls.watch(this.#isLive ? awaited : []);
  }

  /** @param {ReadonlySet<Conv>} behindMessage Grows during the pass. */
  #cidsToVisit(behindMessage) {
    // Each message is held, even one that waits behind another.
    if (!this.#isLive) return [...this.#rows.keys()];
    this.#queues ??= new Queues([...this.#rows.values()].filter((row) => this.#hasSteps(row)));
    return this.#queues.inOrder(behindMessage);
  }

  /** Stops withdrawn messages, takes the proofs of unsent ones, and forgets those that are gone. */
  #reviewChanged() {
    const records = [this.#unsent, this.#held, this.#released, this.#uploads, this.#stalls.stalled, this.#sends];
    const cids = this.#changed ?? new Set([this.#rows, ...records].flatMap((each) => [...each.keys()]));
    if (!this.#changed) this.#queues = undefined;
    this.#changed = new Set();
    const withdrawals = withdrawalsIn(this.#data);
    const withdrawn = new Set(withdrawals.map(({ cid }) => cid));
    for (const cid of cids) {
      const row = this.#rows.get(cid);
      if (row && this.#hasSteps(row) && !this.#queues?.has(row)) this.#queues = undefined;
      if (row && isUnsent(row) && !this.#isInFlight(cid)) this.#unsent.add(cid);
      if (row && withdrawals.some((each) => covers(each, row))) {
        withdrawn.add(cid);
        void withdraw(this.#data, row, { signal: this.#signal });
      }
      // The user sees no row from which to send a change again.
      else if (row?.refusal && isChange(row)) this.#drop(row);
      else if (!row && !withdrawn.has(cid)) for (const each of records) each.delete(cid);
    }
    for (const cid of withdrawn) if (this.#isInFlight(cid)) this.#wire?.run((rules) => rules.abandon(cid));
  }

  /** Removes a row that nobody can use any more. The text of an edit returns to the draft. @param {OutboxRow} row */
  #drop(row) {
    const { conv, sealed, kind, reply_to: mid, body } = row;
    if (sealed) this.#chat.emit("discarded", sealed.body);
    const isDraft = kind === ".edit" && !this.#data.tables.edits.has(conv);
    const draft = isDraft ? [{ table: "edits", key: conv, row: { mid, body } }] : [];
    void this.#data.commit([removalOf(row), ...draft], this.#signal);
  }

  /** @param {OutboxRow} row */
  #hasSteps({ cid, mid, refusal }) {
    return !mid && !refusal && !this.#isInFlight(cid);
  }

  /** @param {string} cid */
  #isInFlight(cid) {
    return this.#sends.get(cid)?.isAnswered === false;
  }

  /** @param {OutboxRow} row */
  #timerOf({ conv }) {
    return this.#chat.messages.summary(conv).timer?.ttl_s;
  }

  /** @param {string} cid @param {Event} event */
  #move(cid, event) {
    return move(this.#chat, cid, event, this.#signal);
  }

  // Steps

  /** @param {Wire} wire @param {OutboxRow} row */
  #report(wire, row) {
    if (this.#reports.has(row)) return;
    this.#reports.add(row);
    sendReport(this.#chat, wire, row, this.#signal);
  }

  /** @param {string} cid */
  async #upload(cid) {
    if (this.#uploads.has(cid)) return;
    this.#uploads.set(cid, "running");
    await this.#steps
      .upload(cid, { signal: this.#signal, onAdvance: () => this.#stalls.advanced(cid) })
      .catch((error) => console.warn("rookery: cannot begin an upload:", error));
    const row = this.#rows.get(cid);
    if (row && stageOf(row) === "uploading") this.#uploads.set(cid, "ended");
    else this.#uploads.delete(cid);
  }

  /** Keeps a message back until the missed messages of its conversation are known. Returns whether it waits. @param {OutboxRow} row */
  #hold(row) {
    if (this.#isLive || this.#released.has(row.cid)) return false;
    if (this.#held.has(row.cid)) return true;
    this.#held.set(row.cid, this.#timerOf(row));
    this.#steps.held(row);
    return true;
  }

  /** Returns whether a row has the form in which it is sent. Otherwise begins to store that form. @param {OutboxRow} row */
  #prepare(row) {
    if (row.sealed) return true;
    if (this.#chat.options.seal) void this.#encrypt(row);
    else if (row.sealed === null) void this.#move(row.cid, { is: "ready" });
    else return true;
    return false;
  }

  /** @param {OutboxRow} row */
  async #encrypt(row) {
    const { conv, cid, ttl_s } = row;
    if (this.#encryptions.has(conv)) return;
    this.#encryptions.set(conv, "running");
    const event = await this.#steps.encrypt(row).catch((error) => console.warn("rookery: cannot encrypt:", error));
    if (!event) return void this.#encryptions.set(conv, "ended");
    this.#encryptions.delete(conv);
    const present = this.#rows.get(cid);
    // The encrypted content has the timer, too.
    if (present && present.ttl_s === ttl_s && !this.#signal.aborted) void this.#move(cid, event);
    else if (event.is === "ready") this.#chat.emit("discarded", event.sealed?.body);
    this.plan();
  }

  /** @param {Wire} wire @param {OutboxRow} row */
  async #send(wire, row) {
    const { conv, cid, read, seq, refusal, at, from, key, mid, sealed, progress, bots, ...content } = row;
    const request = /** @type {SendRequest} */ ({ to: conv, cid, ...withoutContentFields(content), ...sealed });
    const send = { request, isAnswered: false };
    this.#unsent.delete(cid);
    this.#sends.set(cid, send);
    const { ok, fault } = await wire.send(request).then(
      (ok) => ({ ok, fault: undefined }),
      ({ fault }) => ({ ok: undefined, fault }),
    );
    send.isAnswered = true;
    this.#changed?.add(cid);
    if (fault) return this.#move(cid, { is: "refused", fault });
    // A withdrawn message gets no result.
    if (!ok) return;
    void this.#move(cid, { is: "accepted", mid: ok.mid, seq: ok.seq, at: ok.at, era: this.#data.era });
    this.#steps.accepted(row, ok.mid);
  }
}
