// Pins: messages that a participant has pinned for everyone. A pin is a relation, like a reaction.

import { live } from "../live.js";
import { PIN, isBefore, isBlocked, isSilent, isUnencrypted, timeOf } from "../model/row.js";
import { affectsErasure } from "../model/withdrawal.js";
import { timerDelay } from "../timer-delay.js";

/** @import { Conv, Link, Live, Message, Pin } from "../rookery.js" */
/** @import { Touched } from "../messages/notices.js" */
/** @import { Change } from "../storage/data.js" */
/** @import { Local } from "./projector.js" */
/** @typedef {Local & { ready: Promise<void>, link: Live<Link>, requests: { has(conv: Conv): boolean } }} PinHost */

/** Number of pins that are shown: the newest ones. */
export const PINS_MAX = 20;
/** Number of pins whose messages are looked for. A participant can invent targets, and each one costs a request. */
const TARGETS_MAX = 100;

export class Pins {
  #talk;
  #host;
  /** Searches for pinned messages, by `mid`. @type {Map<string, Promise<Message | undefined>>} */
  #found = new Map();
  #isUsed = false;
  #isDue = false;
  #running = Promise.resolve();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #expiryTimer;

  shown = live(/** @type {readonly Pin[]} */ ([]), () => this.#start());

  /** @param {{ conv: Conv, find(mid: string): Promise<Message | undefined> }} talk @param {PinHost} host */
  constructor(talk, host) {
    this.#talk = talk;
    this.#host = host;
  }

  /** Follows a write. @param {Touched | undefined} touched @param {Change[]} changes For the outbox and for settings. */
  changed(touched, changes) {
    const { conv } = this.#talk;
    const isAll = touched?.isWhole || changes.some(({ key }) => key === "blocked" || key === "clockAhead");
    const outbox = changes.filter(({ table }) => table === "outbox");
    const erased = changes.filter(affectsErasure).map(({ row }) => row.mid);
    const isTouched = (/** @type {string} */ mid) =>
      isAll ||
      touched?.times.has(timeOf(mid)) ||
      erased.includes(mid) ||
      outbox.some(({ row }) => row?.reply_to === mid);
    const outdated = [...this.#found.keys()].filter(isTouched);
    for (const mid of outdated) this.#found.delete(mid);
    const isSetting = changes.some(({ table, key }) => key === conv && table === "requests");
    // A pin that the roles forbid leaves the outbox, and is not stored.
    const hasOwnPin = outbox.some(({ row, sent = row }) => sent?.kind === PIN);
    if (isAll || outdated.length || isSetting || touched?.hasPin || hasOwnPin) this.#refresh();
  }

  /** Forgets everything: the user or the log has changed. */
  reset() {
    this.#found.clear();
    this.shown.set([]);
    this.#refresh();
  }

  #start() {
    if (this.#isUsed) return;
    this.#isUsed = true;
    this.#refresh();
    this.#host.link.subscribe(({ state }) => state === "live" && this.#refresh());
  }

  #refresh() {
    if (!this.#isUsed || this.#isDue) return;
    this.#isDue = true;
    this.#running = this.#running
      .then(() => this.#show())
      .catch((error) => console.warn("rookery: cannot read the pinned messages:", error));
  }

  async #show() {
    await this.#host.ready;
    this.#isDue = false;
    const targets = await this.#targets();
    /** @type {Pin[]} */
    const pins = [];
    while (targets.length && pins.length < PINS_MAX) {
      const next = targets.splice(0, PINS_MAX - pins.length);
      const messages = await Promise.all(next.map(([mid]) => this.#find(mid)));
      pins.push(...messages.flatMap((message, i) => (message ? { message, by: next[i][1] } : [])));
    }
    if (this.#isDue) return;
    this.shown.set(pins);
    const end = Math.min(...pins.map(({ message }) => message.expiresAt ?? Infinity));
    clearTimeout(this.#expiryTimer);
    if (end < Infinity) this.#expiryTimer = setTimeout(() => this.#refresh(), timerDelay(end - Date.now()));
    // A program in Node.js must end after `close`.
    Object(this.#expiryTimer).unref?.();
  }

  /** Returns the ids of the pinned messages and the users who have pinned them, the newest pin first. */
  async #targets() {
    const { conv } = this.#talk;
    const { data, messages, requests } = this.#host;
    // A pin that is confirmed during the read leaves the outbox.
    const unsent = [...data.tables.outbox.values()].filter((row) => row.conv === conv && row.kind === PIN);
    const stored = await messages.rowsOfKind(PIN, await messages.keysOfKind(PIN, conv));
    if (requests.has(conv)) return [];
    /** @type {Map<string, string>} */
    const targets = new Map();
    for (const pin of [...stored.sort((a, b) => (isBefore(a, b) ? -1 : 1)), ...unsent]) {
      const { reply_to: mid = "", from, refusal, body } = pin;
      if (refusal || isUnencrypted(pin) || isBlocked(pin, data)) continue;
      targets.delete(mid);
      if (body) targets.set(mid, from);
    }
    return [...targets].reverse().slice(0, TARGETS_MAX);
  }

  /** Returns a message if the user can see it in this conversation. @param {string} mid */
  async #find(mid) {
    const search = this.#found.get(mid) ?? this.#talk.find(mid);
    this.#found.set(mid, search);
    // Without a connection, only stored messages are found. The next connection asks for the others.
    const message = await search.catch(() => void this.#found.delete(mid));
    if (message?.conv !== this.#talk.conv || isSilent(message) || message.erased || message.blocked) return;
    return (message.expiresAt ?? Infinity) > Date.now() ? message : undefined;
  }
}
