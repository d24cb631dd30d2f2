// Privacy: the user's privacy settings and blocked users. The device stores a copy, so that both hold from its start on.

import { live } from "../live.js";

/** @import { Ops, Settings } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** Part of the chat that this module uses. @typedef {Pick<Client, "data" | "leader" | "requestPromptly" | "requestWithRetry">} Host */

/** @type {Settings} */
const DEFAULTS = { lastSeen: "everyone", groupAdd: "everyone", readReceipts: true };

/** @param {unknown} a @param {unknown} b */
const isEqual = (a, b) => JSON.stringify(a) === JSON.stringify(b);

export class Privacy {
  #chat;
  /** Requests of the present connection. @type {Promise<unknown> | undefined} */
  #loading;
  settings = live(DEFAULTS);
  blocked = live(/** @type {ReadonlySet<string>} */ (new Set()));

  /** @param {Host} chat */
  constructor(chat) {
    this.#chat = chat;
  }

  /** Shows the stored copy. */
  show() {
    const { blocked, tables } = this.#chat.data;
    this.settings.set(tables.self.get("settings") ?? DEFAULTS);
    if (!isEqual(blocked, [...this.blocked.peek()])) this.blocked.set(new Set(blocked));
  }

  /** Renews the stored copy, in the tab with the socket. */
  refresh() {
    this.#loading = undefined;
    if (!this.#chat.leader) return;
    this.load().catch(() => {
      // The next connection repeats the requests.
    });
  }

  /** Resolves when the stored copy has the changes that other devices have made before this connection. */
  load() {
    return (this.#loading ??= Promise.all([this.#loadSettings(), this.#loadBlocked()]).catch((error) => {
      this.#loading = undefined;
      throw error;
    }));
  }

  /** @param {Partial<Settings>} [changes] @returns {Promise<Settings>} */
  async update({ lastSeen, groupAdd, readReceipts } = {}) {
    const d = { last_seen: lastSeen, group_add: groupAdd, read_receipts: readReceipts };
    return this.#storeSettings(await this.#chat.requestPromptly("settings", d));
  }

  async #loadSettings() {
    this.#storeSettings(await this.#chat.requestWithRetry("settings", {}));
  }

  /** @param {Ops["settings"]["ok"]} ok @returns {Settings} */
  #storeSettings(ok) {
    const settings = {
      lastSeen: ok.last_seen,
      groupAdd: ok.group_add ?? DEFAULTS.groupAdd,
      readReceipts: ok.read_receipts ?? DEFAULTS.readReceipts,
    };
    this.#store("settings", settings, this.settings.peek());
    return settings;
  }

  /** @param {string} user */
  async block(user, on = true) {
    await this.#chat.requestPromptly(on ? "block" : "unblock", { user });
    await this.#loadBlocked().catch(() => {
      // The block holds, and the next connection loads the list.
    });
  }

  async #loadBlocked() {
    const { users } = await this.#chat.requestWithRetry("blocked", {});
    this.#store("blocked", users, this.#chat.data.blocked);
  }

  /** Shows a changed row at once, also while the store is full. @param {string} key @param {unknown} row @param {unknown} old */
  #store(key, row, old) {
    if (!isEqual(row, old)) void this.#chat.data.commit([{ table: "self", key, row }]);
  }
}
