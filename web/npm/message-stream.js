// Message stream: delivers the messages that the table `stream` lists. The chat adds each one in the transaction that stores it.

import { endOf } from "../client/account/lifecycle.js";
import { messageIn } from "../client/messages/notices.js";

/** @import { Client } from "../client/chat.js" */
/** @import { Chat, Conv, Message } from "../client/rookery.js" */
/** @typedef {{ key: string, conv: Conv, mid: string, at: number }} Entry */

/** Number of entries that are read at once. */
const PAGE = 64;
/** Time for which an unreadable message can still get its content, in milliseconds. */
const READABLE_WITHIN = 30 * 86_400_000;

/** @param {Chat} chat @returns {AsyncIterable<Message>} */
export function messagesOf(chat) {
  const client = /** @type {Client} */ (chat);
  let isRead = false;
  return {
    async *[Symbol.asyncIterator]() {
      if (!client.options.stream) throw new TypeError("`messages` needs the option `stream: true`");
      if (isRead) throw new TypeError("`messages` has a reader already");
      isRead = true;
      const reader = new Reader(client);
      try {
        yield* reader.messages();
      } finally {
        reader.stop();
        isRead = false;
      }
    },
  };
}

class Reader {
  #chat;
  #ends;
  /** Key of the last entry that was read. */
  #after = "";
  /** Entries of unreadable messages, by `mid`. @type {Map<string, Entry>} */
  #unreadable = new Map();
  /** Entries of such messages that have changed since. @type {Entry[]} */
  #changed = [];
  #hasNews = false;
  #wake = () => {};

  /** @param {Client} chat */
  constructor(chat) {
    this.#chat = chat;
    this.#ends = [chat.link.subscribe(() => this.#notify()), chat.on("changed", (changes) => this.#follow(changes))];
  }

  stop() {
    for (const end of this.#ends) end();
  }

  async *messages() {
    for (let before; this.#isOpen();) {
      this.#hasNews = false;
      const { data } = this.#chat;
      // Each login reads the store anew.
      if (data !== before) this.#rewind();
      before = data;
      const isPresent = () => this.#isOpen() && data === this.#chat.data;
      const entries = await this.#next();
      for (const entry of entries) {
        const message = await this.#messageOf(entry);
        if (!isPresent()) break;
        if (message?.kind !== "mls") {
          this.#unreadable.delete(entry.mid);
          if (message) yield message;
        } else if (entry.at > Date.now() - READABLE_WITHIN) continue;
        if (isPresent()) await data.commit([{ table: "stream", key: entry.key }]);
      }
      if (!entries.length && !this.#hasNews && isPresent())
        await new Promise((resolve) => (this.#wake = () => resolve(undefined)));
    }
  }

  #rewind() {
    this.#after = "";
    this.#unreadable.clear();
    this.#changed = [];
  }

  /** Throws if the session has ended. */
  #isOpen() {
    const link = this.#chat.link.value;
    if (link.state === "closed") return false;
    const end = endOf(link);
    if (end) throw end;
    return true;
  }

  async #next() {
    const { data } = this.#chat;
    const changed = this.#changed.splice(0);
    // A change is shown before it is stored.
    await data.idle;
    const range = { from: `${this.#after}\0`, to: "\uffff", limit: PAGE };
    const entries = /** @type {Entry[]} */ ((await data.store?.read("stream", range)) ?? []);
    this.#after = entries.at(-1)?.key ?? this.#after;
    return [...changed, ...entries];
  }

  /** Undefined for a message that the user would not see any more. @param {Entry} entry */
  async #messageOf(entry) {
    const { data, messages } = this.#chat;
    const talk = this.#chat.talk(entry.conv);
    // The content can arrive during the read.
    this.#unreadable.set(entry.mid, entry);
    await data.idle;
    const stored = await messages.entry(entry.conv, entry.mid);
    /** @type {Message | undefined} */
    const message = stored && talk.project(stored.row, stored.relations);
    if (message?.kind !== "mls") this.#changed = this.#changed.filter((other) => other !== entry);
    const isOver = (message?.expiresAt ?? Infinity) <= Date.now();
    return message?.erased || message?.blocked || isOver ? undefined : message;
  }

  /** @param {import("../client/storage/data.js").Change[]} changes */
  #follow(changes) {
    for (const change of changes) {
      const { table, row } = change;
      const entry = this.#unreadable.get(messageIn(change)?.mid ?? "");
      if (entry && this.#unreadable.delete(entry.mid)) this.#changed.push(entry);
      if (entry || (table === "stream" && row)) this.#notify();
    }
  }

  #notify() {
    this.#hasNews = true;
    this.#wake();
  }
}
