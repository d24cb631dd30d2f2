// Lookups: the stored rows that an update asks for. The update is a pure function, so it gets "nothing" for a row that was
// not read yet, and runs again after `load`.

import { placeOf, timeOf } from "../model/row.js";
import { KEYS, LAST, readAt, readRows } from "./tables.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Storage } from "./tables.js" */

/** Number of rows on each side of a place in which the change of a group is looked for. */
const NEAR = 50;

export class Lookups {
  /** Rows by the text of their question. @type {Map<string, Row[]>} */
  #answers = new Map();
  /** Times that were asked for, by conversation. @type {Map<Conv, Set<string>>} */
  #times = new Map();
  /** Other open questions. @type {Map<string, () => Promise<Row[]>>} */
  #reads = new Map();
  #data;

  /** @param {Storage} data */
  constructor(data) {
    this.#data = data;
  }

  /** Whether each question so far had its answer. */
  get isComplete() {
    return !this.#times.size && !this.#reads.size;
  }

  /** Returns the stored forms of a message. Earlier releases can have stored more than one. @param {Conv} conv @param {string} mid */
  message(conv, mid) {
    return this.#at("messages", conv, mid).filter((row) => row.mid === mid);
  }

  /** Returns the stored message that has the place of another one. @param {Row} row */
  messageAt(row) {
    return this.#at("messages", row.conv, row.mid ?? "").find((other) => placeOf(other) === placeOf(row));
  }

  /** Whether a message was erased before it arrived. @param {Conv} conv @param {string} mid */
  hasErasure(conv, mid) {
    return this.#at("erasures", conv, mid).some((row) => row.mid === mid);
  }

  /** Returns the stored form of a relation. @param {Row} row */
  relation(row) {
    const key = KEYS.notes(row);
    return this.#ask(`relation ${key}`, () => readRows(this.#data, "notes", { from: key, to: key })).at(0);
  }

  /** Whether the change of a group is stored. Each device has its own id for it, after the last message that it had. @param {Row} row */
  hasChange(row) {
    const { conv, seq, at } = row;
    const place = KEYS.messages(row);
    const ranges = [
      { from: [conv, ""], to: place, newestFirst: true },
      { from: place, to: [conv, LAST] },
      { from: [conv, ""], to: place },
    ];
    const read = async () =>
      (await Promise.all(ranges.map((range) => readRows(this.#data, "messages", { ...range, limit: NEAR })))).flat();
    return this.#ask(`change ${place}`, read).some((other) => other.change && other.seq === seq && other.at === at);
  }

  /** Returns the rows with the time of an id. @param {"messages" | "erasures"} table @param {Conv} conv @param {string} mid */
  #at(table, conv, mid) {
    const time = timeOf(mid);
    const rows = this.#answers.get(`${table} ${conv} ${time}`);
    if (!rows) this.#times.set(conv, (this.#times.get(conv) ?? new Set()).add(time));
    return rows ?? [];
  }

  /** @param {string} question @param {() => Promise<Row[]>} read */
  #ask(question, read) {
    const rows = this.#answers.get(question);
    if (!rows) this.#reads.set(question, read);
    return rows ?? [];
  }

  /** Answers all open questions. The reads begin together, so IndexedDB needs one transaction. */
  async load() {
    const tasks = [...this.#reads].map(async ([question, read]) => {
      this.#answers.set(question, await read());
    });
    for (const [conv, times] of this.#times) {
      // New messages lie close together, and the targets of their relations anywhere before them.
      const newest = timeOf(this.#data.tables.talks.get(conv)?.last?.mid);
      const parts = [[...times].filter((time) => time < newest), [...times].filter((time) => time >= newest)];
      tasks.push(
        ...parts.map((part) => this.#loadAt("messages", conv, part)),
        this.#loadAt("erasures", conv, [...times]),
      );
    }
    this.#reads.clear();
    this.#times.clear();
    await Promise.all(tasks);
  }

  /** @param {"messages" | "erasures"} table @param {Conv} conv @param {string[]} times */
  async #loadAt(table, conv, times) {
    const rows = await readAt(this.#data, table, conv, times);
    for (const time of times) this.#answers.set(`${table} ${conv} ${time}`, []);
    for (const row of rows) this.#answers.get(`${table} ${conv} ${timeOf(row.mid)}`)?.push(row);
  }
}
