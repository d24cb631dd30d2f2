// Purger: removes all that belongs to deleted, erased and disappeared messages from the storage of this device: their silent
// messages, the files of removed rows, and the copies of the encryption. Also removes refused changes from the outbox.
// Runs in the tab with the socket. A purge stays in the table `purges` until it is complete, so it survives the page.

import { attachmentOf, isBefore, isChange, isEdit, isSilent, stripped, timeOf } from "../kinds.js";
import { loadFiles } from "../media/loaders.js";
import { KEYS, indexChanges } from "../storage/kind-index.js";
import { Deletions, purgeRow } from "./rules.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** @import { History } from "../history.js" */
/** @import { Row } from "../kinds.js" */
/** @import { Purge } from "./rules.js" */
/** Silent message, with the cause of the purge that has found it. @typedef {Row & Pick<Purge, "cause">} FoundNote */

/** Number of rows that are read at once. */
const PAGE = 200;
/** Key in the table `self`: marks a store whose older edits were compared with the erasures. */
const EDITS_CHECKED = "editsChecked";
/** End of the range of all texts. */
const LAST = "\uffff";

export class Purger {
  #chat;
  #data;
  #signal;
  #running = Promise.resolve();
  #erasing = Promise.resolve();

  /** @param {Client} chat @param {AbortSignal} signal Aborted when this tab loses the socket. */
  constructor(chat, signal) {
    this.#chat = chat;
    this.#data = chat.data;
    this.#signal = signal;
  }

  /** Carries out the pending purges, and resolves after those of deletions. The next call repeats a failed one. */
  run() {
    const pending = (/** @type {boolean} */ areErased) =>
      [...this.#data.tables.purges].filter(([, { cause }]) => !!cause === areErased);
    const warn = (/** @type {unknown} */ error) => {
      if (!this.#signal.aborted) console.warn("rookery: cannot remove deleted messages:", error);
    };
    // Erasures wait for a full store, in which a deletion must make room.
    this.#erasing = this.#erasing.then(() => this.#purgeErased(pending(true))).catch(warn);
    return (this.#running = this.#running.then(async () => {
      if (!this.#signal.aborted) this.#dropRefused();
      for (const [key, purge] of pending(false)) await this.#purge(key, purge).catch(warn);
    }));
  }

  /** Asks once for the removal of the edits that earlier releases have kept after an erasure. */
  checkEdits() {
    const { self, talks } = this.#data.tables;
    if (self.has(EDITS_CHECKED)) return;
    const purges = [...talks.values()].map(({ conv }) => purgeRow(conv, undefined, "edited"));
    const lasts = [...talks].flatMap(([key, row]) =>
      row.last?.erased ? { table: "talks", key, row: { ...row, last: stripped(row.last) } } : [],
    );
    void this.#data.commit([...purges, ...lasts, { table: "self", key: EDITS_CHECKED, row: true }], this.#signal);
  }

  /** A refused change has no place in the conversation from which the user could send it again. */
  #dropRefused() {
    const refused = [...this.#data.tables.outbox.values()].filter((row) => row.refusal && isChange(row));
    for (const { cid, conv, sealed } of refused) {
      if (sealed) this.#chat.emit("discarded", sealed.body);
      void this.#data.commit([{ table: "outbox", key: cid, conv }], this.#signal);
    }
  }

  /** Removes the silent messages about erased ones. One write ends many purges. @param {[string, Purge][]} purges */
  async #purgeErased(purges) {
    const data = this.#data;
    if (!purges.length) return;
    await data.idle;
    const all = purges.map(([, purge]) => purge);
    const ofMessages = all.filter(({ mid }) => mid);
    for (let start = 0; start < ofMessages.length; start += PAGE) {
      const found = await Promise.all(ofMessages.slice(start, start + PAGE).map((purge) => this.#notesOf(purge)));
      await this.#removeNotesOfErased(found.flat());
    }
    for (const { conv, cause } of all.filter(({ mid }) => !mid)) {
      for await (const notes of this.#pages("notes", [conv, ""]))
        await this.#removeNotesOfErased(notes.map((note) => ({ ...note, cause })));
    }
    await this.#forgetCopies(purges.flatMap(([, { mid, cause }]) => (cause === "erased" ? { mid, erased: true } : [])));
    this.#signal.throwIfAborted();
    const done = purges.filter(([key, purge]) => data.tables.purges.get(key) === purge);
    void data.commit(
      done.map(([key]) => ({ table: "purges", key })),
      this.#signal,
    );
  }

  /** Returns the silent messages about the message of a purge. @param {Purge} purge */
  async #notesOf({ conv, mid = "", cause }) {
    /** @type {FoundNote[]} */
    const found = [];
    for await (const notes of this.#pages("notes", [conv, mid]))
      found.push(...notes.map((note) => ({ ...note, cause })));
    return found;
  }

  /** Removes those silent messages whose target is erased. @param {FoundNote[]} notes */
  async #removeNotesOfErased(notes) {
    const edits = notes.filter((note) => isEdit(note) && note.cause !== "erased");
    const edited = new Map(edits.map(({ conv, reply_to }) => [`${conv} ${reply_to}`, { conv, reply_to }]));
    const targets = [...edited.values()].map(({ conv, reply_to }) => this.#chat.talk(conv).storedRowAlone(reply_to));
    const erased = (await Promise.all(targets)).flatMap((row) => (row?.erased ? `${row.conv} ${row.mid}` : []));
    await this.#remove(
      "notes",
      notes.filter(({ conv, reply_to, cause }) => cause === "erased" || erased.includes(`${conv} ${reply_to}`)),
    );
  }

  /** @param {string} key @param {Purge} purge */
  async #purge(key, purge) {
    const data = this.#data;
    // The first pass makes room in a full store. The second one finds the rows that have waited for it.
    await this.#sweep(purge);
    await data.idle;
    await this.#sweep(purge);
    this.#signal.throwIfAborted();
    if (data.tables.purges.get(key) === purge) await data.commit([{ table: "purges", key }], this.#signal);
    if (data.talk(purge.conv).last || !this.#chat.talk(purge.conv).floor) return;
    this.#restoreLast(purge.conv, "rowsBefore").catch(() => {
      // Without a connection, the list shows no last message.
    });
  }

  /** @param {Purge} purge */
  async #sweep({ conv, mid }) {
    const { last } = this.#data.talk(conv);
    const deletions = new Deletions(this.#data);
    // The last message can be in the list alone.
    await Promise.all([this.#updateList(conv, mid), last && deletions.has(last) && this.#forgetCopies([last])]);
    for await (const rows of this.#pages("messages", [conv, timeOf(mid)])) {
      const gone = rows.filter((row) => deletions.has(row));
      await this.#remove("messages", gone);
    }
    for await (const notes of this.#pages("notes", [conv, mid ?? ""])) {
      const isGone = await Promise.all(notes.map((note) => this.#lacksTarget(note)));
      const gone = notes.filter((_, i) => isGone[i]);
      await this.#remove("notes", gone);
    }
  }

  /** Whether a silent message is about a deleted one. @param {Row} note */
  async #lacksTarget(note) {
    const { conv, reply_to: target = "" } = note;
    if (new Deletions(this.#data).has(note)) return true;
    const talk = this.#chat.talk(conv);
    const isOld = new Deletions(this.#data, { withHints: true }).mayHave(target, conv);
    // Only a complete conversation shows that a message is missing.
    return isOld && !talk.floor && !(await talk.storedRow(target));
  }

  /** Corrects the entry of the conversation list. @param {Conv} conv @param {string} [mid] */
  async #updateList(conv, mid) {
    const chat = this.#chat;
    this.#signal.throwIfAborted();
    /** @type {History} */
    const talk = chat.talk(conv);
    const row = mid && (await talk.storedRow(mid));
    const kept = mid ? [] : await talk.storedBefore(undefined, PAGE);
    const hasJoined = kept.some(({ change }) => change?.change === "added" && change.users?.includes(chat.user));
    this.#signal.throwIfAborted();
    const deletions = new Deletions(this.#data);
    const inbox = chat.inbox();
    if (row && deletions.has(row)) inbox.uncount(row);
    inbox.trim(conv, deletions, !mid && !hasJoined);
    if (talk.isClearedBefore(talk.floor)) inbox.put("floors", conv, 0);
    void this.#data.commit(inbox.changes, this.#signal);
    if (!this.#data.talk(conv).last) await this.#restoreLast(conv, "storedBefore");
  }

  /** Shows the newest remaining message in the list. @param {Conv} conv @param {"storedBefore" | "rowsBefore"} source */
  async #restoreLast(conv, source) {
    /** @type {History} */
    const talk = this.#chat.talk(conv);
    const [newest] = (await talk[source](undefined, PAGE))
      .filter((row) => !row.change && !isSilent(row))
      .sort((a, b) => (isBefore(a, b) ? 1 : -1));
    const entry = this.#data.talk(conv);
    if (!newest || entry.last || this.#signal.aborted || new Deletions(this.#data).has(newest)) return;
    const { body, edited } = talk.project(newest);
    const row = { ...entry, last: edited ? { ...newest, body, edited } : newest, at: Math.max(entry.at, newest.at) };
    void this.#data.commit([{ table: "talks", key: conv, row }], this.#signal);
  }

  /** Returns the rows whose keys begin with a prefix. @param {keyof typeof KEYS} table @param {[Conv, string]} prefix */
  async *#pages(table, [conv, start]) {
    let from = [conv, start];
    for (;;) {
      // After a logout, any access would create the database again.
      this.#signal.throwIfAborted();
      const range = { from, to: [conv, start + LAST], limit: PAGE };
      const rows = /** @type {Row[]} */ ((await this.#data.store?.read(table, range)) ?? []);
      yield rows;
      if (rows.length < PAGE) return;
      from = KEYS[table](rows[PAGE - 1]);
    }
  }

  /** Deletes rows after their copies, which only the rows can name. @param {keyof typeof KEYS} table @param {Row[]} rows */
  async #remove(table, rows) {
    if (!rows.length) return;
    await this.#forgetCopies(rows);
    this.#signal.throwIfAborted();
    const changes = rows.map((row) => ({ table, key: KEYS[table](row) }));
    const entries = changes.flatMap((change, i) => indexChanges({ ...change, row: rows[i] }));
    // The write queue would wait for the room that this write makes.
    await this.#data.store?.write([...changes, ...entries.map(({ row, ...entry }) => entry)]);
  }

  /** @param {Partial<Row>[]} rows */
  async #forgetCopies(rows) {
    const chat = this.#chat;
    if (!rows.length) return;
    const mids = rows.map(({ mid }) => mid);
    if (rows.some(({ erased }) => erased)) await (await this.#files()).forgetErased(mids);
    const ids = rows.flatMap((row) => attachmentOf(row)?.id || []);
    if (ids.length) await (await this.#files()).forget(...ids);
    if (chat.options.seal) await (await import("../seal.js")).deliver(chat, "deleted", mids);
  }

  async #files() {
    const { filesOf } = await loadFiles();
    this.#signal.throwIfAborted();
    return filesOf(this.#chat);
  }
}
