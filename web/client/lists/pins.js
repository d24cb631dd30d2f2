// Pins: messages that a participant has pinned for everyone. A pin is a silent message about its target, like a reaction.

import { isDeletion } from "../deletion/rules.js";
import { PIN, isBefore, isBlocked, isSilent, isUnencrypted } from "../kinds.js";
import { live } from "../live.js";
import { keysOfKind, rowsOfKind } from "../storage/kind-index.js";

/** @import { Group, Message, Pin } from "../rookery.js" */
/** @import { Change } from "../data.js" */
/** @import { GroupTalk } from "../groups.js" */
/** @import { Talk } from "../talk.js" */

/** Number of pins that are shown: the newest ones. */
export const PINS_MAX = 20;
/** Number of pins whose messages are looked for. A participant can invent targets, and each one costs a request. */
const TARGETS_MAX = 100;
const DAY = 86_400_000;

/** Whether a user can pin. Nodes accept silent messages of all members. @param {string} user @param {Group} [group] */
export const mayPin = (user, group) =>
  group?.post !== "admins" || group.members.some((member) => member.user === user && member.role === "admin");

export class Pins {
  #talk;
  /** Searches for pinned messages, by `mid`. @type {Map<string, Promise<Message | undefined>>} */
  #found = new Map();
  #isUsed = false;
  #isDue = false;
  #running = Promise.resolve();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #expiryTimer;

  shown = live(/** @type {readonly Pin[]} */ ([]), () => this.#start());

  /** @param {Talk & Partial<Pick<GroupTalk, "group">>} talk */
  constructor(talk) {
    this.#talk = talk;
  }

  /** Follows changed rows. @param {Change[]} changes */
  changed(changes) {
    const { conv } = this.#talk;
    for (const change of changes) {
      const { table, key, row } = change;
      const isAll = isDeletion(change) || key === "blocked" || key === "clockAhead";
      if (isAll) this.#found.clear();
      const isTarget = row?.conv === conv && this.#found.delete(isSilent(row) ? row.reply_to : row.mid);
      const isSetting = key === conv && (table === "people" || table === "requests");
      if (isAll || isTarget || isSetting || row?.kind === PIN) this.#refresh();
    }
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
    this.#talk.chat.link.subscribe(({ state }) => state === "live" && this.#refresh());
  }

  #refresh() {
    if (!this.#isUsed || this.#isDue) return;
    this.#isDue = true;
    this.#running = this.#running
      .then(() => this.#show())
      .catch((error) => console.warn("rookery: cannot read the pinned messages:", error));
  }

  async #show() {
    const { chat } = this.#talk;
    await chat.ready;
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
    if (end < Infinity) this.#expiryTimer = setTimeout(() => this.#refresh(), Math.min(end - Date.now(), DAY));
    // A program in Node.js must end after `close`.
    Object(this.#expiryTimer).unref?.();
  }

  /** Returns the ids of the pinned messages and the users who have pinned them, the newest pin first. */
  async #targets() {
    const { chat, conv } = this.#talk;
    const stored = await rowsOfKind(chat, PIN, await keysOfKind(chat, PIN, conv));
    const unsent = [...chat.tables.outbox.values()].filter((row) => row.conv === conv && row.kind === PIN);
    const group = this.#talk.group?.value;
    // The rule of a group is unknown until the group is loaded.
    if (chat.requests.has(conv) || group?.members.length === 0) return [];
    /** @type {Map<string, string>} */
    const targets = new Map();
    for (const note of [...stored.sort((a, b) => (isBefore(a, b) ? -1 : 1)), ...unsent]) {
      const { reply_to: mid = "", from, refusal, body } = note;
      if (refusal || isUnencrypted(note) || isBlocked(note, chat.data) || !mayPin(from, group)) continue;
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
