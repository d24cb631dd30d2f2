// Local rows: finds the messages of this device that a backup lacks, and stores those of a backup. A stored content is never
// replaced, except by its erasure.

import { TIMER, erasuresOf, isMid, isSilent, isUnreadable, messagesOf, timeOf } from "../../client/encryption-port.js";
import { erase, storeCopies, takeErasures, unmarked } from "../chat-rows.js";
import { opened } from "../opened-message.js";
import { SEGMENT_LENGTH } from "./layout.js";
import { deletionOf, keyOf, lineOf, rowOf } from "./lines.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { ChatPort, Row } from "../../client/encryption-port.js" */
/** @import { Earlier } from "../earlier-messages/rules.js" */
/** @import { Vault } from "../vault.js" */
/** @import { Inventory } from "./inventory.js" */
/** @import { Line } from "./lines.js" */

/** Number of rows that are read at once: a screen of each conversation first, and then more. */
const FIRST_PAGE = 50;
const PAGE = 200;

/** Target of the silent messages that are about a whole conversation. */
const NO_MESSAGE = "0".repeat(26);

const isRelation = (/** @type {Row} */ row) => isSilent(row) && row.kind !== TIMER;

export class LocalRows {
  /** Ids of messages that a scan has found unreadable, although the backup has them. @type {Set<string>} */
  unreadable = new Set();
  /** Erasures that were read, also in a segment that is not in the inventory yet. @type {Set<string>} */
  #erased = new Set();
  #client;
  #vault;
  #inventory;
  #signal;

  /** @param {ChatPort} chat @param {Vault} vault @param {Inventory} inventory @param {AbortSignal} signal */
  constructor(chat, vault, inventory, signal) {
    this.#client = chat;
    this.#vault = vault;
    this.#inventory = inventory;
    this.#signal = signal;
  }

  /** After a logout, the chat can have the data of another user. */
  get #chat() {
    this.#signal.throwIfAborted();
    return this.#client;
  }

  get log() {
    const { position, era } = this.#chat.data;
    return { epoch: position?.epoch, era };
  }

  get #messages() {
    return messagesOf(this.#chat);
  }

  get deletions() {
    return this.#messages.deletions;
  }

  /** @param {Conv} conv */
  isRequest(conv) {
    return this.#chat.tables.requests.has(conv);
  }

  /**
   * Returns the lines that the backup lacks: the newest ones of each conversation first.
   *
   * @param {Iterable<Conv>} [convs] Default: all. @returns {AsyncGenerator<Line[]>}
   */
  async *unsaved(convs) {
    await this.#chat.data.idle;
    yield this.deletions.all.map((deleted) => ({ deleted })).filter((line) => this.#isUnsaved(line));
    for (const conv of convs ?? [undefined]) yield* this.#unsavedErasures(conv);
    const at = (/** @type {Conv} */ conv) => this.#messages.summary(conv).at;
    const all = [...(convs ?? this.#messages.conversations)].sort((a, b) => at(b) - at(a));
    /** Time of the oldest message that was read. @type {Map<Conv, string | undefined>} */
    const ends = new Map(all.map((conv) => [conv, undefined]));
    for (let count = FIRST_PAGE; ends.size; count = PAGE) {
      for (const [conv, end] of ends) {
        const rows = await this.#messages.before(conv, count, end);
        if (rows.length) ends.set(conv, timeOf(rows[rows.length - 1].mid));
        else ends.delete(conv);
        if (!end) yield this.#missing(await this.#messages.relations(conv, NO_MESSAGE));
        if (rows.length) yield await this.#unsavedOf(rows);
      }
    }
  }

  /** Returns the missing lines for erased messages that this device lacks. @param {Conv} [conv] Default: all. */
  async *#unsavedErasures(conv) {
    for await (const page of erasuresOf(this.#chat, conv)) {
      // No backup has a disappearing message, and each device ends one by itself.
      const lines = page.flatMap(({ conv, mid, ttl_s }) => (isMid(mid) && !ttl_s ? { erased: mid, conv } : []));
      yield lines.filter((line) => this.#isUnsaved(line));
    }
  }

  /** @param {Line} line */
  #isUnsaved(line) {
    const entry = this.#inventory.find(keyOf(line) ?? "", line.conv);
    // Only an erasure with its place shows where the message was.
    return !entry || (!!line.erased && line.at > 0 && !entry.at);
  }

  /** Returns the missing lines of some messages and of their relations. @param {Row[]} rows */
  async #unsavedOf(rows) {
    const kept = [];
    for (const row of rows) {
      if (!row.erased && this.#inventory.isErased(row.mid ?? "")) await erase(this.#chat, this.#vault, row);
      else kept.push(row);
    }
    // An edit has the text of its message, so it stays out whenever that message does.
    const entries = await this.#messages.withRelations(kept.filter((row) => !row.erased && !row.ttl_s));
    return this.#missing([...kept, ...entries.flatMap(({ relations }) => relations)]);
  }

  /** @param {Row[]} rows */
  #missing(rows) {
    const { log } = this;
    return rows.flatMap((row) => {
      if (row.mid && isUnreadable(row) && this.#inventory.find(row.mid, row.conv)) this.unreadable.add(row.mid);
      const line = lineOf(row, log);
      // A deleted line would be written and removed again in each run.
      if (!line || !this.#isUnsaved(line) || this.deletions.has(row)) return [];
      // No message is this long, but another user can pass one on in a file. It would make its whole segment unreadable.
      return JSON.stringify(line).length > SEGMENT_LENGTH ? [] : [line];
    });
  }

  /** Stores the messages, erasures and deletions of a segment. @param {readonly Line[]} lines */
  async restore(lines) {
    const { log } = this;
    for (const { erased } of lines) if (erased) this.#erased.add(erased);
    const deletions = lines.flatMap((line) => deletionOf(line) ?? []);
    if (deletions.length) await this.#messages.ingest(deletions.map((deletion) => ({ type: "deletion", deletion })));
    const placeless = lines.flatMap((line) => (line.erased && !rowOf(line, log) ? { ...line, mid: line.erased } : []));
    await takeErasures(this.#chat, this.#vault, placeless);
    const rows = lines
      .flatMap((line) => rowOf(line, log) ?? [])
      .filter((row) => {
        const mid = (isRelation(row) ? row.reply_to : row.mid) ?? "";
        return row.erased || !(this.#erased.has(mid) || this.#inventory.isErased(mid));
      });
    const stored = await this.#messages.findAll(rows);
    const found = [];
    for (const [i, row] of rows.entries()) {
      const old = stored[i];
      const message = /** @type {Earlier} */ (row);
      if (!old) found.push(row);
      else if (row.erased && !old.erased) await erase(this.#chat, this.#vault, old);
      else if (!row.erased && !row.change) found.push(opened(old, message) ?? unmarked(old, message) ?? []);
    }
    await storeCopies(this.#chat, found.flat());
  }
}
