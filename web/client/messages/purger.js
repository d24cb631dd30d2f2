// Purger: removes all that belongs to deleted, erased and disappeared messages from the storage of this device: their rows,
// their relations, and the copies of both. Runs in the tab with the socket. A purge stays in the table `purges` until it is
// complete, so it survives the page. Reads already hide what it removes, so it needs no lock, and no view needs a notice.
//
// Promises: it removes a deleted message only if a stored record covers it. `deletion-records.js` reads these.

import { isEdit, timeOf } from "../model/row.js";
import { deletionOf, readRecords } from "./deletion-records.js";
import { indexChanges } from "./kind-index.js";
import { KEYS, LAST, readAt, readPages } from "./tables.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Purge } from "../model/deletion.js" */
/** @import { Row } from "../model/row.js" */
/** @import { OutboxRow } from "../storage/data.js" */
/** @import { MessageStore } from "./store.js" */
/** @import { Storage, Table } from "./tables.js" */
/** @typedef {Awaited<ReturnType<typeof readRecords>>} Records */
/** Relation, with the cause of the purge that has found it. @typedef {Row & Pick<Purge, "cause">} FoundRelation */

/** Number of rows that are read at once. */
const PAGE = 200;

export class Purger {
  #messages;
  #data;
  #forgetCopies;
  #signal;
  #running = Promise.resolve();
  #erasing = Promise.resolve();
  /** `cid` of each record that this purger has replayed. @type {Set<string>} */
  #replayed = new Set();

  /**
   * @param {MessageStore} messages @param {Storage} data
   * @param {(rows: Partial<Row>[]) => Promise<void>} forgetCopies Deletes the files of rows, and what the encryption has of them.
   * @param {AbortSignal} signal Aborted when this tab loses the socket.
   */
  constructor(messages, data, forgetCopies, signal) {
    this.#messages = messages;
    this.#data = data;
    this.#forgetCopies = forgetCopies;
    this.#signal = signal;
  }

  /** Applies the deletions that rows of the outbox record. Their tab can have closed, or can wait for space. @param {Iterable<OutboxRow | undefined>} rows */
  replay(rows) {
    const records = [...rows].flatMap((row) => {
      const deletion = deletionOf(row);
      return row && deletion && !this.#replayed.has(row.cid) ? { cid: row.cid, deletion } : [];
    });
    if (!records.length) return;
    for (const { cid } of records) this.#replayed.add(cid);
    const inputs = records.map(({ deletion }) => /** @type {const} */ ({ type: "deletion", deletion }));
    this.#messages.ingest(inputs, { signal: this.#signal }).catch((error) => {
      this.#replayed.clear();
      if (!this.#signal.aborted) console.warn("rookery: cannot apply deletions:", error);
    });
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
      for (const [key, purge] of pending(false)) await this.#purge(key, purge).catch(warn);
    }));
  }

  /** Removes the relations of erased messages. One write ends many purges. @param {[string, Purge][]} purges */
  async #purgeErased(purges) {
    const data = this.#data;
    if (!purges.length) return;
    await data.idle;
    const all = purges.map(([, purge]) => purge);
    const ofMessages = all.filter(({ mid }) => mid);
    for (let start = 0; start < ofMessages.length; start += PAGE) {
      const found = ofMessages
        .slice(start, start + PAGE)
        .map(async ({ conv, mid = "", cause }) =>
          (await this.#messages.relations(conv, mid)).map((relation) => ({ ...relation, cause })),
        );
      await this.#removeRelationsOfErased((await Promise.all(found)).flat());
    }
    for (const { conv, cause } of all.filter(({ mid }) => !mid)) {
      for await (const relations of this.#pages("notes", conv))
        await this.#removeRelationsOfErased(relations.map((relation) => ({ ...relation, cause })));
    }
    const erased = all.flatMap(({ mid, cause }) => (cause === "erased" ? { mid, erased: true } : []));
    if (erased.length) await this.#forgetCopies(erased);
    this.#signal.throwIfAborted();
    const done = purges.filter(([key, purge]) => data.tables.purges.get(key) === purge);
    void data.commit(
      done.map(([key]) => ({ table: "purges", key })),
      this.#signal,
    );
  }

  /** Removes those relations whose target is erased. @param {FoundRelation[]} relations */
  async #removeRelationsOfErased(relations) {
    const edits = relations.filter((relation) => isEdit(relation) && relation.cause !== "erased");
    const edited = new Map(edits.map(({ conv, reply_to = "" }) => [`${conv} ${reply_to}`, { conv, reply_to }]));
    const targets = [...edited.values()].map(({ conv, reply_to }) => this.#messages.find(conv, reply_to));
    const erased = (await Promise.all(targets)).flatMap((row) => (row?.erased ? `${row.conv} ${row.mid}` : []));
    await this.#remove(
      "notes",
      relations.filter(({ conv, reply_to, cause }) => cause === "erased" || erased.includes(`${conv} ${reply_to}`)),
    );
  }

  /** @param {string} key @param {Purge} purge */
  async #purge(key, purge) {
    const data = this.#data;
    const signal = this.#signal;
    const { conv, mid } = purge;
    const { last } = this.#messages.summary(conv);
    // Version 0.4.0 has stored the last message in the summary alone.
    if (last && this.#messages.deletions.has(last)) await this.#forgetCopies([last]);
    // The first pass must not wait for this write: it makes room in a full store.
    await new Promise((resolve, reject) => {
      const more = () => (resolve(undefined), []);
      this.#messages.ingest([{ type: "refresh", conv, mid, isCut: !mid }], { signal, more }).then(resolve, reject);
    });
    await this.#sweep(purge);
    // The second pass finds the rows and the records that have waited for that room.
    await data.idle;
    await this.#sweep(purge);
    signal.throwIfAborted();
    if (data.tables.purges.get(key) === purge) await data.commit([{ table: "purges", key }], signal);
  }

  /** @param {Purge} purge */
  async #sweep(purge) {
    const { conv, mid } = purge;
    const records = await readRecords(this.#data, purge);
    const { deletions } = records;
    for await (const rows of this.#pages("messages", conv, timeOf(mid))) {
      const gone = rows.filter((row) => deletions.has(row));
      await this.#remove("messages", gone);
    }
    for await (const erasures of this.#pages("erasures", conv, mid)) {
      const gone = erasures.filter((erasure) => deletions.mayHave(erasure.mid ?? "", conv));
      await this.#remove("erasures", gone);
    }
    for await (const relations of this.#pages("notes", conv, mid)) {
      const isGone = await Promise.all(relations.map((relation) => this.#lacksTarget(relation, records)));
      const gone = relations.filter((_, i) => isGone[i]);
      await this.#remove("notes", gone);
    }
  }

  /** Whether a relation is about a deleted message. @param {Row} relation @param {Records} records */
  async #lacksTarget(relation, { deletions, hinted }) {
    const { conv, reply_to: target = "" } = relation;
    if (deletions.has(relation)) return true;
    // Only a complete conversation shows that a message is missing.
    if (this.#messages.completeFrom(conv) || !hinted.mayHave(target, conv)) return false;
    const rows = await readAt(this.#data, "messages", conv, [timeOf(target)]);
    return rows.every((row) => row.mid !== target || deletions.has(row));
  }

  /** Returns the rows whose keys begin with a prefix. @param {Table} table @param {Conv} conv */
  async *#pages(table, conv, start = "") {
    for await (const rows of readPages(this.#data, table, {
      from: [conv, start],
      to: [conv, start + LAST],
      limit: PAGE,
    })) {
      this.#signal.throwIfAborted();
      yield rows;
    }
  }

  /** Deletes rows after their copies, which only the rows can name. @param {Table} table @param {Row[]} rows */
  async #remove(table, rows) {
    if (!rows.length) return;
    await this.#forgetCopies(rows);
    this.#signal.throwIfAborted();
    const changes = rows.map((row) => ({ table, key: KEYS[table](row) }));
    const entries = changes.flatMap((change, i) => indexChanges({ ...change, row: rows[i] }));
    // The write queue would wait for the room that this write makes.
    await this.#data.store?.write([...changes, ...entries.map(({ row, ...entry }) => entry)]);
  }
}
