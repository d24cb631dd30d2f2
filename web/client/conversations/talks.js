// Talks: the conversations that the application has used. Passes the notices of writes on to them and to the conversation list.

import { AnsweredAuthors } from "./answered-authors.js";
import { GroupTalk } from "./groups.js";
import { Refusal } from "../network/http.js";
import { Answers } from "../live.js";
import { EVERYTHING, messageIn, touchedBy } from "../messages/notices.js";
import { UNSENT, conversationId, isChange } from "../model/row.js";
import { Talk } from "./talk.js";
import { exceptionOf, isQuiet } from "../views/conversation-list.js";

/** @import { Conv, Message } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Change } from "../storage/data.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "call" | "conversations" | "data" | "emit" | "failure" | "history" | "leader"
 *   | "link" | "list" | "messages" | "name" | "nodes" | "notify" | "on" | "options" | "people" | "ready"
 *   | "requestFromLeader" | "requestPromptly" | "requestWithRetry" | "requests" | "send" | "share" | "signedIn" | "storageState"
 *   | "tables" | "tabs" | "talk" | "talks" | "user">} Host
 */

/** Time in which any tab or device can mark a message as read, so that no notification is needed. In milliseconds. */
const NOTICE_AFTER = 300;

export class Talks {
  #chat;
  /** @type {Map<Conv, Talk>} */
  #talks = new Map();
  /** Results of sent messages, by `cid`. */
  #sends = new Answers();
  #authors;

  /** @param {Host} chat */
  constructor(chat) {
    this.#chat = chat;
    this.#authors = new AnsweredAuthors(chat);
  }

  /** Returns the same object for a conversation each time. @param {string} id */
  get(id) {
    const conv = conversationId(id);
    const talk = this.#talks.get(conv) ?? new (conv[0] === "g" ? GroupTalk : Talk)(this.#chat, conv);
    this.#talks.set(conv, talk);
    return talk;
  }

  /** Resolves when a node has accepted a message, and rejects at its refusal. @param {string} cid @returns {Promise<Message>} */
  waitUntilSent(cid) {
    return this.#sends.wait(cid);
  }

  /** Ends these waits. The messages stay in the outbox. @param {Error} cause */
  rejectSends(cause) {
    this.#sends.rejectAll(cause);
  }

  /** Shows changed rows. @param {Change[]} changes */
  show(changes) {
    const { list, people } = this.#chat;
    const touched = touchedBy(changes);
    const convs = new Set(touched.keys());
    for (const change of changes) {
      const { table, key, row, sent = row, conv = sent?.conv } = change;
      const name = /** @type {string} */ (key);
      if (table === "people") {
        people.show(name);
        for (const talk of this.#talks.values()) if (row && talk instanceof GroupTalk) talk.showName(name, row.name);
        convs.add(/** @type {Conv} */ (name.startsWith("g:") ? name : `u:${name}`));
      } else if (table === "nicknames") {
        people.show(name);
        convs.add(`u:${name}`);
      } else if (table === "drafts") convs.add(/** @type {Conv} */ (name));
      else if (conv) convs.add(conv);
      if (messageIn(change)) this.get(row.conv).setTyping(row.from, false);
      if (sent?.cid && (sent.refusal || sent.seq < UNSENT)) {
        const isAwaited = this.#sends.settle(sent.cid, { err: sent.refusal, ok: this.get(sent.conv).project(sent) });
        if (!isAwaited && sent.refusal && isChange(sent))
          this.#chat.emit("undone", sent.conv, new Refusal(sent.refusal));
      }
    }
    if (changes.some(({ table }) => table === "nicknames"))
      for (const talk of this.#talks.values()) if (talk instanceof GroupTalk) talk.showNicknames();
    // One conversation holds the settings of all others.
    const isAll = changes.some(({ key, row }) => row?.kind === ".state" || key === "clockAhead" || key === "blocked");
    for (const [conv, talk] of this.#talks) if (isAll || convs.has(conv)) talk.changed(touched.get(conv), changes);
    if (isAll || convs.size) list.refresh(isAll ? undefined : convs);
  }

  /** Reads all of some conversations again, after a missed notice. @param {readonly Conv[]} [convs] Default: all. */
  refresh(convs) {
    for (const [conv, talk] of this.#talks) if (convs?.includes(conv) ?? true) talk.changed(EVERYTHING, []);
    this.#chat.list.refresh();
  }

  /** Resolves when all open conversations show the writes so far. */
  get idle() {
    return Promise.all([...this.#talks.values()].map(({ view }) => view.timeline?.idle));
  }

  /** Emits the event `message` for received messages, unless they are read or gone by then, or muted and of no concern. @param {readonly Row[]} rows */
  announce(rows) {
    const { messages } = this.#chat;
    /** @type {Map<Conv, Row[]>} */
    const byConv = new Map(rows.map(({ conv }) => [conv, []]));
    for (const row of rows) byConv.get(row.conv)?.push(row);
    for (const [conv, received] of byConv) {
      setTimeout(() => {
        if (messages !== this.#chat.messages) return;
        this.#emit(conv, received).catch((error) => console.warn("rookery: cannot announce messages:", error));
      }, NOTICE_AFTER);
    }
  }

  /** @param {Conv} conv @param {readonly Row[]} rows */
  async #emit(conv, rows) {
    const chat = this.#chat;
    const { messages } = chat;
    const itemOf = () => chat.conversations.value.find((item) => item.conv === conv);
    let entries = await messages.unreadAmong(conv, rows);
    if (isQuiet(itemOf() ?? {}) && entries.some((entry) => entry?.answered)) {
      await this.#authors.load(conv);
      entries = await messages.unreadAmong(conv, rows);
    }
    const [item, talk] = [itemOf(), this.get(conv)];
    if (!item || messages !== chat.messages) return;
    const isSilenced = exceptionOf({ ...item, archived: false }) === "nothing";
    for (const [i, row] of rows.entries()) {
      if (entries[i] && (!isQuiet(item) || (entries[i].concerns && !isSilenced)))
        chat.emit("message", talk.project(row, talk.view.timeline?.get(row.mid)?.relations), talk);
    }
  }

  /** Finds out whether received replies concern the user, if the answered messages are not stored. @param {readonly Row[]} rows */
  loadAnswered(rows) {
    for (const conv of new Set(rows.map((row) => row.conv))) void this.#authors.load(conv);
  }

  /** Tells the tab with the socket which conversations this tab shows, so that their missed messages come first. */
  reportOpen() {
    for (const [conv, talk] of this.#talks) if (talk.messages.isWatched) this.#chat.share({ opened: conv });
  }

  /** Completes the conversations that were opened without a connection. */
  resume() {
    for (const talk of this.#talks.values()) talk.view.resume();
  }

  /** Forgets all loaded messages. */
  reset() {
    for (const talk of this.#talks.values()) talk.reset();
  }
}
