// Pins: messages that a participant has pinned for everyone. A pin is a silent message about its target, like a reaction.

import { isBefore, isBlocked, isUnencrypted } from "../kinds.js";

/** @import * as rookery from "../rookery.js" */
/** @import { Group, Message } from "../rookery.js" */
/** @import { Change } from "../data.js" */
/** @import { GroupTalk } from "../groups.js" */
/** @import { Row } from "../kinds.js" */

const PIN = ".pin";
/** Number of pins that count: the newest ones. */
export const PINS_MAX = 20;
/** Number of silent messages that are read at once. */
const PAGE = 500;

/** Whether a user can pin. Nodes accept silent messages of all members. @param {string} user @param {Group} [group] */
export const mayPin = (user, group) =>
  group?.post !== "admins" || group.members.some((member) => member.user === user && member.role === "admin");

export class Pins {
  #talk;
  /** Stored pins and their removals, by their own `mid`. @type {Map<string | undefined, Row>} */
  #notes = new Map();
  /** Pinned messages by `mid`. Undefined for one that does not exist. @type {Map<string, Message | undefined>} */
  #found = new Map();

  /** @param {rookery.Talk} talk */
  constructor(talk) {
    this.#talk = /** @type {Omit<GroupTalk, "group"> & Partial<Pick<GroupTalk, "group">>} */ (talk);
  }

  /** Ids of the pinned messages, the newest pin first. */
  get mids() {
    const { chat, conv, group } = this.#talk;
    const stored = [...this.#notes.values()].sort((a, b) => (isBefore(a, b) ? -1 : 1));
    const unsent = [...chat.tables.outbox.values()].filter((row) => row.conv === conv && row.kind === PIN);
    /** @type {Set<string>} */
    const mids = new Set();
    for (const note of [...stored, ...unsent]) {
      const { reply_to: mid = "", from, refusal, body } = note;
      if (refusal || isUnencrypted(note) || isBlocked(note, chat.data) || !mayPin(from, group?.peek())) continue;
      mids.delete(mid);
      if (body) mids.add(mid);
    }
    return [...mids].reverse().slice(0, PINS_MAX);
  }

  /** Reads the stored pins. */
  async load() {
    const { chat, conv } = this.#talk;
    for (let from = [conv, ""]; ;) {
      const range = { from, to: [conv, "\uffff"], limit: PAGE };
      const notes = /** @type {Row[]} */ ((await chat.data.store?.read("notes", range)) ?? []);
      for (const note of notes) if (note.kind === PIN) this.#notes.set(note.mid, note);
      if (notes.length < PAGE) return;
      const { reply_to: target = "", mid = "" } = notes[PAGE - 1];
      from = [conv, target, mid];
    }
  }

  /** Follows changed rows. Returns whether `messages` can have another result. @param {Change[]} changes */
  apply(changes) {
    const { conv } = this.#talk;
    const mids = new Set(this.mids);
    let isChanged = false;
    for (const { table, key, row } of changes) {
      const isHere = row?.conv === conv;
      if (table === "notes" && isHere && row.kind === PIN) this.#notes.set(row.mid, row);
      const isRemoved = table === "notes" && !row && this.#notes.delete(key[2]);
      const isAboutPin = isHere && (row.kind === PIN || mids.has(row.mid) || mids.has(row.reply_to));
      isChanged ||= isRemoved || isAboutPin || table === "purges" || key === "blocked";
    }
    if (isChanged) this.#found = new Map();
    return isChanged;
  }

  /** Returns the pinned messages that the user can see, the newest pin first. */
  async messages() {
    const found = this.#found;
    await this.#talk.chat.ready;
    // Changes are announced before they are stored.
    await this.#talk.chat.data.idle;
    const { mids } = this;
    const missing = mids.filter((mid) => !found.has(mid));
    // Without a connection, only stored messages are found. The next call asks for the others again.
    await Promise.allSettled(missing.map(async (mid) => found.set(mid, await this.#talk.find(mid))));
    return mids
      .flatMap((mid) => found.get(mid) ?? [])
      .filter(({ conv, kind }) => conv === this.#talk.conv && kind[0] !== ".")
      .filter(({ erased, blocked, expiresAt = Infinity }) => !erased && !blocked && expiresAt > Date.now());
  }

  /** Pins or unpins a message for everyone. @param {Message} message @param {boolean} on */
  async set({ mid }, on) {
    await this.#talk.post({ kind: PIN, body: on ? "📌" : "", replyTo: mid });
  }
}
