// Role keeper: loads the roles of the groups whose creation this device has not seen. Runs in the tab with the socket.

/** @import { Conv } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "data" | "link" | "messages" | "requestWithRetry">} Host
 */

/** Pause between two requests, in milliseconds, which leaves the rate limit to the user. */
const PAUSE = 250;

export class RoleKeeper {
  #chat;
  #signal;
  /** @type {Set<Conv>} */
  #due = new Set();
  /** Position of the roles at which the nodes have refused to describe a group. @type {Map<Conv, number | undefined>} */
  #refusedAt = new Map();
  #isRunning = false;

  /** @param {Host} chat @param {AbortSignal} signal */
  constructor(chat, signal) {
    this.#chat = chat;
    this.#signal = signal;
  }

  /** Called when this device has all events. @param {readonly Conv[]} convs Conversations that may have changed. */
  check(convs) {
    for (const conv of convs) if (this.#isUnknown(conv)) this.#due.add(conv);
    if (!this.#isRunning && this.#due.size) void this.#run();
  }

  /** @param {Conv} conv */
  #isUnknown(conv) {
    if (conv[0] !== "g") return false;
    const { at, roles } = this.#chat.messages.summary(conv);
    // Version 0.6.0 has stored roles without `control`.
    return !!at && !(roles?.admins && roles.control) && this.#refusedAt.get(conv) !== (roles?.n ?? 0);
  }

  async #run() {
    this.#isRunning = true;
    for (const conv of this.#due) {
      this.#due.delete(conv);
      // The nodes describe the present, which a device with a backlog has not reached. It checks all groups afterwards.
      if (this.#signal.aborted || this.#chat.link.value.state !== "live" || !this.#isUnknown(conv)) continue;
      await this.#load(conv).catch((error) => {
        // The nodes describe a group only to its members.
        if (error.code !== "forbidden") console.debug("rookery: cannot load the roles of a group:", error);
      });
      if (this.#due.size) await new Promise((resolve) => setTimeout(resolve, PAUSE));
    }
    this.#isRunning = false;
  }

  /** @param {Conv} conv */
  async #load(conv) {
    const chat = this.#chat;
    const { era, position } = chat.data;
    const before = chat.messages.summary(conv).roles?.n ?? 0;
    const {
      members,
      post,
      control = "all",
    } = await chat.requestWithRetry("group.info", { group: conv }).catch((error) => {
      if (!error.retry) this.#refusedAt.set(conv, before);
      throw error;
    });
    if (!position || era !== chat.data.era || chat.link.value.state !== "live") return;
    const admins = members.flatMap(({ user, role }) => (role === "admin" ? user : []));
    await chat.messages.ingest([{ type: "roles", conv, roles: { n: position.n, admins, post, control } }], {
      signal: this.#signal,
    });
  }
}
