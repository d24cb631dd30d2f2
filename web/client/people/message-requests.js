// Message requests: conversations that a stranger has begun, and that the user has neither accepted nor answered.
//
// The nodes know the user's contacts, so all devices agree. A device asks them before a conversation enters its list, and
// stores the requests in the table `requests`. It asks about those again when it connects, and when the contacts change.
// A server on which all accounts are known has no requests, but it still has people who are not contacts.
// `outbox/read-reports.js` withholds their read receipts. `web/chat/requests/` has the screen.

import { Refusal } from "../network/http.js";
import { reportRead, unreportedRead } from "../outbox/rows.js";
import { timerDelay } from "../timer-delay.js";

/** @import { Calls, Conv } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** @import { Frame } from "../rules/effects.js" */
/** @import { Change } from "../storage/data.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "call" | "data" | "leader" | "link" | "messages" | "options" | "privacy"
 *   | "share" | "tables" | "user">} Host
 */

/** Key in the table `self`. */
const ALL_KNOWN = "allKnown";
/** Maximum number of users in one call. */
const USERS_MAX = 100;
/** Time for which messages wait for the answer of a node. All times are in milliseconds. */
const ANSWER_WITHIN = 3_000;
/** Time for which a ring waits. It holds up no messages, and a wrong guess loses the call. */
const RING_WITHIN = 15_000;
/** Time until another attempt after a failed call. */
const RETRY_AFTER = 5_000;

export class Requests {
  #chat;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #retryTimer;

  /** @param {Host} chat */
  constructor(chat) {
    this.#chat = chat;
  }

  /** Whether the server has no requests, by its last answer. Undefined before the first one. @returns {boolean | undefined} */
  get areAllKnown() {
    return this.#chat.tables.self.get(ALL_KNOWN);
  }

  /** Whether a conversation is a request. @param {Conv} conv */
  has(conv) {
    return !!this.#chat.options.requests && this.#chat.tables.requests.has(conv);
  }

  /** Whether a conversation is a request, or a message would make it one. @param {Conv} conv */
  async isWithStranger(conv) {
    return this.has(conv) || (await this.find([conv], RING_WITHIN)).length > 0;
  }

  /** Whether a message may be sent without an action of the user. It shows that the user is online. @param {Conv} conv */
  async allowsAutomaticMessage(conv) {
    const { options, privacy, user } = this.#chat;
    if (privacy.value.lastSeen === "everyone" || !options.requests || conv[0] === "g" || conv === `u:${user}`)
      return true;
    if (this.areAllKnown === false && (await this.isWithStranger(conv))) return false;
    // That check can have learned of a new setting.
    return this.areAllKnown === false || !(await this.nonContactsAmong([conv]).catch(() => [conv])).length;
  }

  /** Whether the user's messages and calls may be a request for the other user, who has never written. @param {Conv} conv */
  async mayBeUnaccepted(conv) {
    const { received, past } = this.#chat.messages.summary(conv);
    if (received || past?.[this.#chat.data.era - 1]?.readUpTo) return false;
    await this.strangersAmong([conv]).catch(() => {
      // The last answer stands in.
    });
    return !this.areAllKnown;
  }

  /** Makes the other user a contact. @param {Conv} conv */
  async accept(conv) {
    const chat = this.#chat;
    if (conv[0] !== "u") throw new Refusal({ code: "bad_request", message: "a group is never a message request" });
    await chat.call("PUT /v1/contacts/{user}", { user: conv.slice(2) });
    await this.#end(conv);
  }

  /** Returns the rows to store with conversations that may enter the list. @param {readonly Conv[]} convs @returns {Promise<Change[]>} */
  async find(convs, within = ANSWER_WITHIN) {
    const { options, messages, user } = this.#chat;
    const isNew = (/** @type {Conv} */ conv) =>
      conv[0] === "u" && conv !== `u:${user}` && !messages.summary(conv).at && !this.has(conv);
    const unknown = options.requests ? [...new Set(convs)].filter(isNew) : [];
    if (!unknown.length) return [];
    /** @type {Promise<never>} */
    const timeout = new Promise((_, reject) => {
      AbortSignal.timeout(timerDelay(within)).onabort = reject;
    });
    const found = await Promise.race([this.strangersAmong(unknown), timeout]).catch(() => {
      // A wrong request can be ended later. A read receipt cannot be taken back.
      this.#reviewLater();
      return unknown;
    });
    return found.map((conv) => ({ table: "requests", key: conv, conv, row: true }));
  }

  /** Ends the requests that any device has answered or accepted. @param {readonly Frame[]} events Stored events. */
  follow(events) {
    const { messages, user } = this.#chat;
    for (const { ev, d } of events)
      if (ev === "sent" && messages.summary(d.conv).last?.from === user) void this.#end(d.conv);
    const mayEnd = (/** @type {Frame} */ { ev, d }) =>
      ev === "caught_up" || (ev === "changed" && d.what === "contacts") || (ev === "sent" && this.has(d.conv));
    if (events.some(mayEnd)) void this.#review();
  }

  stop() {
    clearTimeout(this.#retryTimer);
  }

  async #review() {
    const { data } = this.#chat;
    const convs = [...data.tables.requests.keys()];
    const left = await this.strangersAmong(convs).catch(() => this.#reviewLater());
    if (!left || data !== this.#chat.data) return;
    for (const conv of convs) if (!left.includes(conv)) void this.#end(conv);
  }

  #reviewLater() {
    this.stop();
    if (!this.#chat.leader) return;
    this.#retryTimer = setTimeout(() => {
      // Otherwise the next connection does this.
      if (this.#chat.link.value.state === "live") void this.#review();
    }, RETRY_AFTER);
  }

  /** Returns the conversations that are requests. @param {readonly Conv[]} convs */
  strangersAmong(convs) {
    return this.#select(convs, ({ users }) => users);
  }

  /** Returns the conversations with users who are not contacts. @param {readonly Conv[]} convs */
  nonContactsAmong(convs) {
    return this.#select(convs, ({ users, non_contacts }) => non_contacts ?? users);
  }

  /** @param {readonly Conv[]} convs @param {(answer: Calls["GET /v1/strangers"]["ok"]) => readonly string[]} usersIn */
  async #select(convs, usersIn) {
    const { data } = this.#chat;
    /** @type {Set<string>} */
    const selected = new Set();
    for (let from = 0; from < convs.length; from += USERS_MAX) {
      const users = convs.slice(from, from + USERS_MAX).map((conv) => conv.slice(2));
      const answer = await this.#chat.call("GET /v1/strangers", { users: users.join() });
      for (const user of usersIn(answer)) selected.add(user);
      const row = "non_contacts" in answer;
      if (row !== this.areAllKnown && data === this.#chat.data)
        void data.commit([{ table: "self", key: ALL_KNOWN, row }]);
    }
    return convs.filter((conv) => selected.has(conv.slice(2)));
  }

  /** Makes an ordinary conversation of a request, and sends the withheld read receipt. @param {Conv} conv */
  async #end(conv) {
    const chat = this.#chat;
    if (!this.has(conv)) return;
    const changes = [{ table: "requests", key: conv, conv }];
    const { readUpTo } = chat.messages.summary(conv);
    if (readUpTo || unreportedRead(chat.data, conv)) await reportRead(chat, conv, readUpTo, changes);
    else await chat.data.commit(changes);
  }
}
