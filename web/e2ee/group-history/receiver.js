// History receiver: stores the earlier messages that an admin has sent. It never changes a message that came another way.

import { messagesOf, sharedBy } from "../../client/encryption-port.js";
import { erase, loadAll, readable, storeCopies } from "../chat-rows.js";
import { linesOf } from "../earlier-messages/answer-files.js";
import { IDS } from "../earlier-messages/rules.js";
import { HISTORY_MAX, PART_LENGTH, fieldsOf, readSetting, rowsOf } from "./rules.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { ChatPort, Row } from "../../client/encryption-port.js" */
/** @import { Vault } from "../vault.js" */
/** @import { Channel } from "./channel.js" */
/** @import { Newcomers } from "./newcomers.js" */
/** @import { Start } from "./rules.js" */
/** @import { Settings } from "./settings.js" */
/** Received message of the kind `.shared`, until it is handled. @typedef {{ mid: string, conv: Conv, from: string, at: number, seq: number, body: string }} Part */

/** Longest file of a part, in bytes. A character has up to three. */
const FILE_MAX = 4 * PART_LENGTH;
/** Characters that a device stores from one user, in all groups. Small files can unpack to long texts. */
const SENDER_MAX = 4 * HISTORY_MAX;

export class Receiver {
  #chat;
  #vault;
  #channel;
  #settings;
  #newcomers;

  /** @param {ChatPort} chat @param {Vault} vault @param {Channel} channel @param {Settings} settings @param {Newcomers} newcomers */
  constructor(chat, vault, channel, settings, newcomers) {
    this.#chat = chat;
    this.#vault = vault;
    this.#channel = channel;
    this.#settings = settings;
    this.#newcomers = newcomers;
  }

  /** @param {Part} part */
  async accept({ conv: direct, from, at, body }) {
    const { data, user: me } = this.#chat;
    const { conv: named, setting, messages, file, erased } = fieldsOf(body);
    if (direct[0] !== "u" || typeof named !== "string" || !/^g:\w+$/.test(named)) return;
    const conv = /** @type {Conv} */ (named);
    if (Array.isArray(erased)) return this.#erase(conv, from, erased.slice(0, IDS));
    if (from === me) {
      // Another device of the user has answered the offer.
      return this.#newcomers.change(
        conv,
        direct.slice(2),
        (old) => old?.state === "offered" && (old.joinedAt ?? 0) <= at && !old.erased && { state: "done" },
      );
    }
    if (!(await this.#maySend(conv, from))) return;
    const repeated = readSetting(setting, at);
    if (repeated) await this.#settings.store(conv, repeated);
    if (!file && !Array.isArray(messages)) return;
    // Only a complete conversation shows which messages are new.
    await loadAll(this.#chat, conv);
    const context = { conv, admin: from, start: await this.#startOf(conv, at), era: data.era };
    const known = await this.#knownIds();
    for await (const lines of file ? linesOf(this.#chat, file, FILE_MAX) : [messages]) {
      /** @type {unknown[]} */
      const values = file ? lines.map(fieldsOf) : lines;
      await this.#store(
        from,
        values.map((value) => rowsOf(value, context)),
        known,
      );
    }
  }

  /** Whether a user has added this one. After a link, and on a device that has not seen the addition, any admin counts. @param {Conv} conv @param {string} user */
  async #maySend(conv, user) {
    const { user: me } = this.#chat;
    const by = messagesOf(this.#chat).summary(conv).joined?.by ?? me;
    return by === me ? (await this.#channel.roleOf(conv, user)) === "admin" : by === user;
  }

  /** Returns the start of the membership, or else the place of its first message. @param {Conv} conv @param {number} at Time of the part. @returns {Promise<Start>} */
  async #startOf(conv, at) {
    const chat = this.#chat;
    const { joined } = messagesOf(chat).summary(conv);
    if (joined) return joined;
    const { messages } = await chat.call("GET /v1/groups/{group}/messages", {
      group: conv.slice(2),
      after: 0,
      limit: 1,
    });
    if (messages.length) return messages[0];
    const { receipts } = await chat.requestWithRetry("receipts", { conv });
    return { at, seq: receipts.find(({ user }) => user === chat.user)?.delivered ?? 0 };
  }

  /** Returns the ids in all conversations. Deletions and the backup go by the id alone, so a second use could hide a message. */
  async #knownIds() {
    /** @type {Set<string | undefined>} */
    const ids = new Set();
    for await (const page of readable(this.#chat, 0)) for (const { mid } of page) ids.add(mid);
    return ids;
  }

  /**
   * Stores the messages that this device lacks.
   *
   * @param {string} from @param {Row[][]} lines Each message with its notes. @param {Set<string | undefined>} known
   */
  async #store(from, lines, known) {
    const isNew = async (/** @type {Row} */ row) => {
      if (known.has(row.mid)) return false;
      known.add(row.mid);
      // The ids lack erased and unreadable messages.
      return !(await messagesOf(this.#chat).findAny(row));
    };
    const found = await Promise.all(
      lines.map(async (line) => {
        const areNew = await Promise.all(line.map(isNew));
        return line.filter((_, i) => areNew[0] && areNew[i]);
      }),
    );
    const rows = found.flat();
    const length = ((await this.#vault.get("history-lengths", from)) ?? 0) + JSON.stringify(rows).length;
    if (length > SENDER_MAX) throw new Error(`${from} has sent too many earlier messages`);
    await this.#vault.write([{ table: "history-lengths", key: from, row: length }]);
    await storeCopies(this.#chat, rows);
  }

  /** Erases messages that a user has shared. @param {Conv} conv @param {string} from @param {unknown[]} mids */
  async #erase(conv, from, mids) {
    for (const mid of mids.filter((each) => typeof each === "string")) {
      const row = await messagesOf(this.#chat).find(conv, mid);
      if (!row || sharedBy(row) !== from) continue;
      await this.#newcomers.erase(row);
      await erase(this.#chat, this.#vault, row);
    }
  }
}
