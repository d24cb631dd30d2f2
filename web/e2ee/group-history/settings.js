// Settings for the history of groups, as this device knows them.

import { messagesOf, timeText } from "../../client/encryption-port.js";
import { SETTING, fieldsOf, readSetting, replaces } from "./rules.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { ChatPort } from "../../client/encryption-port.js" */
/** @import { Vault } from "../vault.js" */
/** @import { Setting } from "./rules.js" */
/** `isOwn`: the encryption has proved that this user chose the setting. @typedef {Setting & { isOwn?: boolean }} SettingRow */

/** Target of the relations that copy the setting into the data of the chat. Later devices of the user get them with the messages. */
const NO_MESSAGE = "0".repeat(26);

export class Settings {
  #messages;
  #vault;

  /** @param {ChatPort} chat @param {Vault} vault */
  constructor(chat, vault) {
    this.#messages = messagesOf(chat);
    this.#vault = vault;
  }

  /** @param {Conv} conv @returns {Promise<SettingRow | undefined>} */
  async get(conv) {
    const stored = await this.#vault.get("history-settings", conv);
    if (stored) return stored;
    const relations = await this.#messages.relations(conv, NO_MESSAGE);
    const copy = relations.findLast(({ kind, n }) => kind === SETTING && n === 0);
    return copy && readSetting(fieldsOf(copy.body ?? ""), copy.at);
  }

  /** Stores a setting, unless a newer one is known. @param {Conv} conv @param {SettingRow} row */
  store(conv, row) {
    return this.#vault.locked(async () => {
      if (!replaces(row, await this.get(conv))) return;
      await this.#vault.write([{ table: "history-settings", key: conv, row }]);
      const { on, by, at } = row;
      const mid = timeText(at) + conv.slice(2, 18);
      const body = JSON.stringify({ on, by, at });
      const copy = { conv, mid, n: 0, seq: 0, at, from: by, kind: SETTING, body, reply_to: NO_MESSAGE };
      await this.#messages.ingest([{ type: "copy", row: copy }]);
    });
  }

  /** Makes this device ask its user before it sends a history. @param {Conv} conv */
  requireConsent(conv) {
    return this.#vault.locked(async () => {
      const row = await this.get(conv);
      if (row?.isOwn)
        await this.#vault.write([{ table: "history-settings", key: conv, row: { ...row, isOwn: false } }]);
    });
  }
}
