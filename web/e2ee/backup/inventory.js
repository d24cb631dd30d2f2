// Inventory: summaries of the segments whose lines this device has stored. Tells what the backup lacks, without a download.

import { hashOf } from "../encoding.js";
import { entryOf, erasureKey } from "./lines.js";

/** @import { Deletions } from "../../client/deletion/rules.js" */
/** @import { Vault } from "../vault.js" */
/** @import { Entry, Line, Log } from "./lines.js" */
/** `length`: of the text, in characters. `at`: time of the newest line. @typedef {{ id: string, length: number, at: number, entries: Entry[] }} Summary */

const TABLE = "backup-segments";

/** Returns the hash of a record without its time. @param {Line} record */
export const hashOfRecord = ({ at, ...value }) => hashOf(JSON.stringify(value));

export class Inventory {
  /** @type {Map<string, Summary>} */
  segments = new Map();
  /** The entry that counts for each key. @type {Map<string, Entry>} */
  entries = new Map();
  #vault;

  /** @param {Vault} vault */
  constructor(vault) {
    this.#vault = vault;
  }

  async load() {
    for (const summary of await this.#vault.all(TABLE)) this.#index(summary);
  }

  /** @param {Summary} summary */
  #index(summary) {
    this.segments.set(summary.id, summary);
    for (const entry of summary.entries) {
      if (entry.isRecord && !entry.hash) continue;
      if (entry.at > (this.entries.get(entry.key)?.at ?? -Infinity)) this.entries.set(entry.key, entry);
    }
  }

  /** @param {{ id: string }} segment One that was added. */
  summaryOf({ id }) {
    return /** @type {Summary} */ (this.segments.get(id));
  }

  /**
   * @param {{ id: string, length: number, lines: readonly Line[] }} segment @param {Log} log
   * @param {boolean} isTrusted Whether the keys of contacts count.
   */
  async add({ id, length, lines }, log, isTrusted) {
    const entries = [];
    for (const line of lines) {
      const entry = entryOf(line, log);
      if (entry?.isRecord && (isTrusted || !line.contact)) entry.hash = await hashOfRecord(line);
      if (entry) entries.push(entry);
    }
    const row = { id, length, at: entries.reduce((newest, { at }) => Math.max(newest, at), 0), entries };
    await this.#vault.write([{ table: TABLE, key: id, row }]);
    this.#index(row);
  }

  /** Forgets all other segments. Returns the conversations that have lost lines. @param {readonly { id: string }[]} present */
  async retain(present) {
    const ids = new Set(present.map(({ id }) => id));
    const gone = [...this.segments.values()].filter(({ id }) => !ids.has(id));
    if (!gone.length) return [];
    await this.#vault.write(gone.map(({ id }) => ({ table: TABLE, key: id })));
    for (const { id } of gone) this.segments.delete(id);
    this.entries.clear();
    for (const summary of this.segments.values()) this.#index(summary);
    return gone.flatMap(({ entries }) =>
      entries.flatMap(({ key, conv }) => (conv && !this.entries.has(key) ? conv : [])),
    );
  }

  /** @param {string} mid */
  isErased(mid) {
    return this.entries.has(erasureKey(mid));
  }

  /** Whether a line must leave the backup. @param {Entry} entry @param {Deletions} deletions */
  isObsolete(entry, deletions) {
    const { key, conv, about = key } = entry;
    if (!conv) return !!entry.isRecord && !entry.hash;
    // An erasure stays, because a device that was away can still have the text.
    if (key === erasureKey(about)) return false;
    const { at, n, era } = this.entries.get(about) ?? entry;
    return this.isErased(about) || deletions.has({ conv, mid: about, at, n, era });
  }
}
