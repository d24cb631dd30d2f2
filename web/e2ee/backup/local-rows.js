// Local rows: finds the messages of this device that a backup lacks, and stores those of a backup. A stored content is never
// replaced, except by its erasure.

import { Deletions } from "../../client/deletion/rules.js";
import { TIMER } from "../../client/disappearing/timer.js";
import { isSilent, isUnreadable, placeOf, timeOf } from "../../client/kinds.js";
import { erase, show, storedChange, storedRow, unmarked, withRecentRows } from "../chat-rows.js";
import { opened } from "../opened-message.js";
import { SEGMENT_LENGTH } from "./layout.js";
import { deletionOf, keyOf, lineOf, rowOf } from "./lines.js";

/** @import { Conv, Store } from "../../client/rookery.js" */
/** @import { Client } from "../../client/chat.js" */
/** @import { Row } from "../../client/kinds.js" */
/** @import { Earlier } from "../earlier-messages/rules.js" */
/** @import { Vault } from "../vault.js" */
/** @import { Inventory } from "./inventory.js" */
/** @import { Line } from "./lines.js" */

/** Number of rows that are read at once: a screen of each conversation first, and then more. */
const FIRST_PAGE = 50;
const PAGE = 200;
/** End of the range of all texts. */
const LAST = "\uffff";

/** Target of the silent messages that are about a whole conversation. */
const NO_MESSAGE = "0".repeat(26);

const isNote = (/** @type {Row} */ row) => isSilent(row) && row.kind !== TIMER;

export class LocalRows {
  /** Ids of messages that a scan has found unreadable, although the backup has them. @type {Set<string>} */
  unreadable = new Set();
  /** Erasures that were read, also in a segment that is not in the inventory yet. @type {Set<string>} */
  #erased = new Set();
  #client;
  #vault;
  #inventory;
  #signal;

  /** @param {Client} chat @param {Vault} vault @param {Inventory} inventory @param {AbortSignal} signal */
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

  get deletions() {
    return new Deletions(this.#chat.data);
  }

  /** @param {Conv} conv */
  isRequest(conv) {
    return this.#chat.tables.requests.has(conv);
  }

  /** @param {Parameters<Store["read"]>} given */
  async #read(...given) {
    return /** @type {Row[]} */ ((await this.#chat.data.store?.read(...given)) ?? []);
  }

  /**
   * Returns the lines that the backup lacks: the newest ones of each conversation first.
   *
   * @param {Iterable<Conv>} [convs] Default: all. @returns {AsyncGenerator<Line[]>}
   */
  async *unsaved(convs) {
    const { data, tables } = this.#chat;
    await data.idle;
    yield this.deletions.all.map((deleted) => ({ deleted })).filter((line) => this.#isUnsaved(line));
    const all = /** @type {Conv[]} */ ([...(convs ?? [...tables.talks.keys(), ...tables.floors.keys()])]);
    const ends = new Map(all.sort((a, b) => data.talk(b).at - data.talk(a).at).map((conv) => [conv, LAST]));
    for (let count = FIRST_PAGE; ends.size; count = PAGE) {
      for (const [conv, end] of ends) {
        const range = { from: [conv, ""], to: [conv, end], newestFirst: true, limit: count + 1 };
        const rows = await this.#read("messages", range);
        const [next] = rows.splice(count);
        if (next) ends.set(conv, placeOf(next));
        else ends.delete(conv);
        if (end === LAST) yield this.#missing(await this.#notesAbout(conv, NO_MESSAGE));
        if (rows.length) yield await this.#unsavedOf(conv, rows);
      }
    }
  }

  /** @param {Line} line */
  #isUnsaved(line) {
    return !this.#inventory.find(keyOf(line) ?? "", line.conv);
  }

  /** Returns the missing lines of some messages and of the silent ones about them. @param {Conv} conv @param {Row[]} rows */
  async #unsavedOf(conv, rows) {
    const { deletions } = this;
    const kept = [];
    for (const row of rows) {
      if (!row.erased && this.#inventory.isErased(row.mid ?? "")) await erase(this.#chat, this.#vault, row);
      else if (!deletions.has(row)) kept.push(row);
    }
    // An edit has the text of its message, so it stays out whenever that message does.
    const targets = new Set(kept.filter((row) => !row.erased && !row.ttl_s).map(({ mid }) => mid));
    const range = { from: [conv, timeOf(rows[rows.length - 1].mid)], to: [conv, timeOf(rows[0].mid) + LAST] };
    const notes = (await this.#read("notes", range)).filter((note) => targets.has(note.reply_to));
    return this.#missing([...kept, ...notes]);
  }

  /** @param {Conv} conv @param {string} mid */
  #notesAbout(conv, mid) {
    return this.#read("notes", { from: [conv, mid], to: [conv, mid, LAST] });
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
    const inbox = this.#chat.inbox();
    const { log } = this;
    for (const { erased } of lines) if (erased) this.#erased.add(erased);
    /** @type {Map<Conv, Row[]>} */
    const convs = new Map();
    for (const line of lines) {
      const deletion = deletionOf(line);
      if (deletion) inbox.delete(deletion);
      const row = rowOf(line, log);
      if (!row) continue;
      const mid = (isNote(row) ? row.reply_to : row.mid) ?? "";
      if (!row.erased && (this.#erased.has(mid) || this.#inventory.isErased(mid))) continue;
      if (!convs.has(row.conv)) convs.set(row.conv, []);
      convs.get(row.conv)?.push(row);
    }
    if (inbox.changes.length) await this.#chat.data.commit(inbox.changes);
    for (const [conv, rows] of convs) await withRecentRows(this.#chat, () => this.#restoreRows(conv, rows));
  }

  /** @param {Conv} conv @param {Row[]} rows */
  async #restoreRows(conv, rows) {
    const stored = await this.#findStored(conv, rows);
    const found = [];
    for (const [i, row] of rows.entries()) {
      const old = stored[i];
      const message = /** @type {Earlier} */ (row);
      if (!old) found.push(row);
      else if (row.erased && !old.erased) await erase(this.#chat, this.#vault, old);
      else if (!row.erased && !row.change) found.push(opened(old, message) ?? unmarked(old, message) ?? []);
    }
    const added = found.flat();
    const changes = added.filter((row) => row.change && !this.deletions.has(row));
    if (changes.length)
      await this.#chat.data.commit(changes.map((row) => ({ table: "messages", key: [conv, placeOf(row)], row })));
    await this.#show(added.filter((row) => !row.change));
    // The list shows the newest edit of the last message, in whichever order the segments bring them.
    const { mid } = this.#chat.data.talk(conv).last ?? {};
    if (mid && added.some((row) => row.mid === mid || row.reply_to === mid))
      await this.#show(await this.#notesAbout(conv, mid));
  }

  /** Stores rows. An open conversation shows them unless they are older than its loaded part. @param {Row[]} rows */
  #show(rows) {
    const found = rows.map((row) => ({ row, isNew: false }));
    return show(this.#chat, found);
  }

  /** Returns the stored form of each row, mostly with one read for all. @param {Conv} conv @param {Row[]} rows */
  async #findStored(conv, rows) {
    const times = rows.map(({ mid }) => timeOf(mid)).sort();
    const limit = rows.length + FIRST_PAGE;
    const page = await this.#read("messages", { from: [conv, times[0]], to: [conv, times.at(-1) + LAST], limit });
    const byId = new Map(page.map((row) => [row.mid, row]));
    return Promise.all(
      rows.map((row) => {
        if (row.change) return storedChange(this.#chat, row);
        return byId.get(row.mid) ?? (isNote(row) || page.length === limit ? storedRow(this.#chat, row) : undefined);
      }),
    );
  }
}
