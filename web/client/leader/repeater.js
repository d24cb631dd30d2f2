// Repeater: sends the user's edits and timers again when they have expired for a reader. Runs in the tab with the socket.
//
// Promises: a watch is stored in the same write as its event, so all devices of the user know the same changes and repetitions.
// Never: shows the presence of a user who hides it. `model/repetition.js` has the rules, and the encryption judges the readers.

import { newCid } from "../model/draft.js";
import { expiredRanges } from "../model/ranges.js";
import { AUTOMATIC, verdictOn, watchedEdit, watchesAfter } from "../model/repetition.js";
import { permits } from "../model/roles.js";
import { isContent, isEdit, isSameEra } from "../model/row.js";
import { TIMER } from "../model/timer.js";
import { holesOf } from "../sources/holes.js";
import { timerDelay } from "../timer-delay.js";

/** @import { Conv, Settings } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** @import { Progress, Watch, Watches } from "../model/repetition.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Frame } from "../rules/effects.js" */
/** @import { Change } from "../storage/data.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "call" | "data" | "emit" | "leader" | "link" | "messages" | "options" | "privacyState"
 *   | "requests" | "share" | "talk" | "user">} Host
 */
/** Value of the event `repeating`. @typedef {{ conv: Conv, edits: Row[], cid: string }} Repetition */
/** Its result: fields of the message to send. `later`: this device may lack a newer change. @typedef {{ kind?: string, body?: string, reply_to?: string } | "later" | undefined} Outcome */

/** Beginning of the keys in the table `self`. The conversation follows. */
const PREFIX = "repetitions ";
/** Time between two looks at a change, whatever a node reports. All times are in milliseconds. */
const LOOK_EVERY = 3_600_000;
/** First pause after an obstacle that may pass. It doubles. */
const RETRY_AFTER = 2_000;
/** Shortest and longest wait for the device that has made a change. */
const TURN_MIN = 5_000;
const TURN_MAX = 20_000;

export class Repeater {
  #chat;
  #data;
  #signal;
  /** End of the last run in each conversation. @type {Map<Conv, Promise<void>>} */
  #runs = new Map();
  /** Time of the last look, by conversation and key. @type {Map<string, number>} */
  #lookedAt = new Map();
  /** Last pause after an obstacle. @type {Map<Conv, number>} */
  #pauses = new Map();
  /** Conversations in which the user has just written on this device. @type {Set<Conv>} */
  #written = new Set();
  /** @type {Set<ReturnType<typeof setTimeout>>} */
  #timers = new Set();

  /** @param {Host} chat @param {AbortSignal} signal */
  constructor(chat, signal) {
    this.#chat = chat;
    this.#data = chat.data;
    this.#signal = signal;
    const interval = setInterval(() => this.checkAll(), LOOK_EVERY);
    signal.addEventListener("abort", () => {
      clearInterval(interval);
      for (const timer of this.#timers) clearTimeout(timer);
    });
  }

  /** Returns the rows that follow from decrypted events. @param {readonly Frame[]} frames @returns {Change[]} */
  changesFor(frames) {
    const { era, tables } = this.#data;
    const { user: me } = this.#chat;
    /** @type {Map<Conv, Watches>} */
    const changed = new Map();
    for (const { n, ev, d } of frames) {
      if (!n || typeof d?.conv !== "string" || !(ev === "sent" || (ev === "message" && d.from !== me))) continue;
      const { conv, seq, at, audience } = d;
      const local = ev === "sent" ? tables.outbox.get(d.cid) : undefined;
      const row = { ...(local ?? d), conv, seq, at, audience, from: ev === "sent" ? me : d.from };
      const old = changed.get(conv) ?? this.#watchesOf(conv);
      const next = watchesAfter(old, row, { me, era, isLocal: !!local });
      if (next !== old) changed.set(conv, next);
      if (local && isContent(row) && this.#isLive) this.#written.add(conv);
    }
    return [...changed].map(([conv, watches]) => changeOf(conv, watches));
  }

  checkAll() {
    const keys = [...this.#data.tables.self.keys()].filter((key) => key.startsWith(PREFIX));
    this.check(keys.map((key) => /** @type {Conv} */ (key.slice(PREFIX.length))));
  }

  /** Called when this device has all events. @param {Iterable<Conv>} convs Conversations that may have changed. */
  check(convs) {
    for (const conv of convs) {
      const hasWritten = this.#written.delete(conv);
      if (!this.#data.tables.self.has(PREFIX + conv)) continue;
      const run = () => this.#run(conv, hasWritten).catch((error) => this.#failed(conv, error));
      this.#runs.set(conv, Promise.resolve(this.#runs.get(conv)).then(run));
    }
  }

  get #isLive() {
    return this.#chat.link.value.state === "live" && !this.#signal.aborted;
  }

  /** @param {Conv} conv @returns {Watches} */
  #watchesOf(conv) {
    return this.#data.tables.self.get(PREFIX + conv) ?? {};
  }

  /** @param {Conv} conv @param {boolean} hasWritten Whether the others see anyway that the user is online. */
  async #run(conv, hasWritten) {
    let keys = await this.#suspected(conv);
    if (!keys.length || !(hasWritten || (await this.#maySendUnasked(conv)))) return;
    if (!hasWritten && !keys.some((key) => this.#watchesOf(conv)[key]?.isLocal)) {
      await this.#pause(TURN_MIN + Math.random() * (TURN_MAX - TURN_MIN));
      keys = await this.#suspected(conv);
    }
    if (!keys.length) return;
    const looks = keys.map((key) => `${conv} ${key}`);
    for (const look of looks) this.#lookedAt.set(look, Date.now());
    const isDone = await this.#repeat(conv, keys).catch((error) => {
      if (error.retry || !this.#isLive) return false;
      // For example, the user has left the group, or the reader has deleted the account.
      console.debug("rookery: an expired change is not repeated:", error);
      this.#forget(conv, keys);
      return true;
    });
    if (isDone) return void this.#pauses.delete(conv);
    for (const look of looks) this.#lookedAt.delete(look);
    this.#retry(conv);
  }

  /** Returns the keys of the changes that may have expired, by the common positions of their readers. @param {Conv} conv */
  async #suspected(conv) {
    if (!this.#isLive) return [];
    const isResting = (/** @type {string} */ key) =>
      Math.abs(Date.now() - (this.#lookedAt.get(`${conv} ${key}`) ?? -Infinity)) < LOOK_EVERY;
    const summary = this.#chat.messages.summary(conv);
    return Object.keys(this.#watchesOf(conv)).filter((key) => this.#isDue(conv, key, [summary]) && !isResting(key));
  }

  /** Also ends a watch that is over. @param {Conv} conv @param {string} key @param {readonly Progress[]} readers @param {number} [target] */
  #isDue(conv, key, readers, target) {
    const { era, clockAhead } = this.#data;
    const watch = this.#watchesOf(conv)[key];
    const given = { now: Date.now() - clockAhead, era, isGroup: conv[0] === "g", target };
    const verdict = watch && verdictOn(watch, readers, given);
    if (verdict === "over") this.#forget(conv, [key]);
    return verdict === "due";
  }

  /** Whether a message without an action of the user shows no hidden presence. A group can have strangers. @param {Conv} conv */
  async #maySendUnasked(conv) {
    const { privacyState, requests } = this.#chat;
    const mayShow = (/** @type {Settings} */ { lastSeen }) =>
      lastSeen === "everyone" || (lastSeen === "contacts" && conv[0] === "u");
    if (!mayShow(privacyState.settings.peek())) return false;
    // Another device can have changed the setting while this one was away.
    const settings = await privacyState.update();
    return mayShow(settings) && (settings.lastSeen === "everyone" || !(await requests.nonContactsAmong([conv])).length);
  }

  /** Returns false if a change must wait for another attempt. @param {Conv} conv @param {readonly string[]} keys */
  async #repeat(conv, keys) {
    const readers = await this.#readersOf(conv);
    if (keys.includes(TIMER) && this.#isDue(conv, TIMER, readers)) await this.#repeatTimer(conv);
    /** @type {Row[]} */
    const edits = [];
    for (const key of keys.filter((each) => each !== TIMER)) {
      const { edit, target } = (await this.#editOf(conv, key)) ?? {};
      if (edit && this.#isDue(conv, key, readers, target)) edits.push(edit);
    }
    const messages = conv[0] === "g" && edits.length ? [edits] : edits.map((edit) => [edit]);
    for (const each of messages) if (!(await this.#repeatEdits(conv, each))) return false;
    return true;
  }

  /** @param {Conv} conv @returns {Promise<Progress[]>} */
  async #readersOf(conv) {
    const chat = this.#chat;
    if (conv[0] === "u") return this.#data.blocked.includes(conv.slice(2)) ? [] : [chat.messages.summary(conv)];
    const { receipts } = await chat.call("GET /v1/groups/{group}/receipts", { group: conv.slice(2) });
    return receipts.flatMap(({ user, delivered, expired }) =>
      user === chat.user ? [] : { delivered, expired: expiredRanges(expired) },
    );
  }

  /** A repetition names its change, so it replaces no later one. @param {Conv} conv */
  async #repeatTimer(conv) {
    const { messages, user } = this.#chat;
    const { timer, roles } = messages.summary(conv);
    const isPresent = timer?.by === user && !timer.isCopy && timer.seq === this.#watchesOf(conv)[TIMER].seq;
    if (!isPresent || !permits(roles, user, TIMER)) return this.#forget(conv, [TIMER]);
    if (!this.#unsentIn(conv).some(({ kind }) => kind === TIMER)) await this.#chat.talk(conv).sendTimer(timer);
  }

  /** Returns a watched edit, and the number of its message. Ends the watch of an outdated one. @param {Conv} conv @param {string} mid */
  async #editOf(conv, mid) {
    const chat = this.#chat;
    const message = await chat.messages.entry(conv, mid);
    const watch = this.#watchesOf(conv)[mid];
    if (!watch || this.#unsentIn(conv).some((row) => isEdit(row) && row.reply_to === mid)) return;
    const isShown = message?.row.from === chat.user && !chat.talk(conv).project(message.row).erased;
    const edit = isShown && watchedEdit(watch, message);
    if (edit) return { edit, target: isSameEra(message.row, watch) ? message.row.seq : 0 };
    this.#forget(conv, [mid]);
  }

  /** Sends one message. Returns false if it must wait. @param {Conv} conv @param {Row[]} edits */
  async #repeatEdits(conv, edits) {
    const chat = this.#chat;
    const cid = AUTOMATIC + newCid();
    const keys = edits.map(({ reply_to: target = "" }) => target);
    const outcome = await this.#seal({ conv, edits, cid });
    if (outcome === "later") return false;
    if (!outcome) return (this.#forget(conv, keys), true);
    // The message can have changed during the encryption.
    const present = await Promise.all(keys.map((key) => this.#editOf(conv, key)));
    if (!this.#isLive || edits.some(({ mid }, i) => present[i]?.edit.mid !== mid)) {
      if (chat.options.seal) await (await import("../seal.js")).notify(chat, "discarded", outcome.body);
      return false;
    }
    await chat.call("POST /v1/messages", { to: conv, cid, body: "", ...outcome });
    return true;
  }

  /** @param {Repetition} repetition @returns {Promise<Outcome>} */
  async #seal(repetition) {
    const chat = this.#chat;
    if (chat.options.seal)
      return /** @type {Outcome} */ ((await (await import("../seal.js")).deliver(chat, "repeating", repetition))[0]);
    const [{ kind, body, reply_to, at, audience }] = repetition.edits;
    // Only the encryption gets missed changes from the user's other devices.
    const mayBeOutdated = (holesOf(this.#data).missed?.at ?? 0) > at;
    return audience || mayBeOutdated ? undefined : { kind, body, reply_to };
  }

  /** @param {Conv} conv */
  #unsentIn(conv) {
    return [...this.#data.tables.outbox.values()].filter((row) => row.conv === conv && !row.refusal);
  }

  /** @param {Conv} conv @param {readonly string[]} keys */
  #forget(conv, keys) {
    if (this.#signal.aborted) return;
    const rest = Object.entries(this.#watchesOf(conv)).filter(([key]) => !keys.includes(key));
    void this.#data.commit([changeOf(conv, Object.fromEntries(rest))], this.#signal);
  }

  /** @param {Conv} conv @param {unknown} error */
  #failed(conv, error) {
    if (Object(error).retry) this.#retry(conv);
    else if (this.#isLive) console.warn("rookery: cannot repeat an expired change:", error);
  }

  /** The next connection tries again in any case. @param {Conv} conv */
  #retry(conv) {
    const pause = 2 * (this.#pauses.get(conv) ?? RETRY_AFTER / 2);
    if (!this.#isLive || pause >= LOOK_EVERY) return;
    this.#pauses.set(conv, pause);
    void this.#pause(pause).then(() => this.check([conv]));
  }

  /** Never ends if this tab loses the socket. @param {number} ms */
  #pause(ms) {
    return new Promise((resolve) => {
      if (this.#signal.aborted) return;
      const timer = setTimeout(() => resolve(this.#timers.delete(timer)), timerDelay(ms));
      this.#timers.add(timer);
    });
  }
}

/** @param {Conv} conv @param {Watches} watches @returns {Change} */
const changeOf = (conv, watches) => ({
  table: "self",
  key: PREFIX + conv,
  row: Object.keys(watches).length ? watches : undefined,
});
