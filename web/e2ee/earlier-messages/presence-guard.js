// Presence guard: decides when an answer may leave, because it shows the asking user that this one is online.
//
// A blocked user gets no answer. A stranger to whom the user is hidden gets the messages of a group just after the user has written
// there, which shows the same.

import { isSilent } from "../../client/encryption-port.js";
import { findCopy } from "../content-copies.js";

/** @import { ChatPort } from "../../client/encryption-port.js" */
/** @import { ClusterClock } from "../cluster-clock.js" */
/** @import { Vault } from "../vault.js" */

/** Time after an own message in which answers may follow it, in milliseconds. It covers the turns of the user's devices. */
const FOLLOWS_FOR = 180_000;

export class PresenceGuard {
  #chat;
  #vault;
  #clock;
  /** Last visible own message of each group: its time, and the users who have got it. @type {Map<string, { at: number, users: string[] }>} */
  #written = new Map();
  /** Groups with a waiting answer. @type {Set<string>} */
  #awaited = new Set();

  /** @param {ChatPort} chat @param {Vault} vault @param {ClusterClock} clock */
  constructor(chat, vault, clock) {
    this.#chat = chat;
    this.#vault = vault;
    this.#clock = clock;
  }

  /** Waits for the present settings. The user can have changed them on another device while this one was offline. */
  async loadSettings() {
    await this.#chat.privacyState.load();
  }

  /** Whether the user has blocked another one. @param {string} user */
  isBlocked(user) {
    return this.#chat.data.blocked.includes(user);
  }

  /**
   * Takes own messages to groups from the log. Returns whether a waiting answer may follow one of them.
   *
   * @param {readonly { conv: string, mid: string, at: number }[]} messages
   */
  async placed(messages) {
    let isAwaited = false;
    for (const { conv, mid, at } of messages.filter((message) => this.#isRecent(message))) {
      const copy = await findCopy(this.#vault, mid);
      // A device sends silent messages by itself. A node can repeat an old message with a later time.
      if (!copy?.users || copy.stream !== conv || isSilent(copy) || !this.#isRecent({ at: copy.audience?.[1] }))
        continue;
      this.#written.set(conv, { at, users: copy.users });
      if (this.#awaited.delete(conv)) isAwaited = true;
    }
    return isAwaited;
  }

  /** Returns the streams whose messages a user must not get yet. @param {string} user @param {readonly string[]} streams */
  async heldFor(user, streams) {
    if (!streams.length || (await this.#chat.requests.allowsAutomaticMessage(`u:${user}`))) return [];
    const held = [...new Set(streams)].filter((stream) => {
      const written = this.#written.get(stream);
      return !(written && this.#isRecent(written) && written.users.includes(user));
    });
    for (const stream of held) this.#awaited.add(stream);
    return held;
  }

  /** @param {{ at?: number }} message */
  #isRecent({ at = 0 }) {
    return Math.abs(this.#clock.now() - at) < FOLLOWS_FOR;
  }
}
