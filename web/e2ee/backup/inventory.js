// Inventory: summaries of the segments whose lines this device has stored. Tells what the backup lacks, without a download.

import { hashOf } from "../encoding.js";
import { batchesOf, entryOf, erasureKey } from "./lines.js";
import { findIn, pack, unpack } from "./packed-entries.js";

/** @import { Deletions } from "../../client/encryption-port.js" */
/** @import { Vault } from "../vault.js" */
/** @import { Entry, Line, Log } from "./lines.js" */
/** @import { Pack } from "./packed-entries.js" */
/** `length`: of the text, in characters. `at`: time of the newest line. @typedef {{ id: string, length: number, at: number, entries: Entry[], packs: Pack[] }} Summary */

const TABLE = "backup-segments";

/** Returns the hash of a record without its time. @param {Line} record */
export const hashOfRecord = ({ at, ...value }) => hashOf(JSON.stringify(value));

export class Inventory {
  /** @type {Map<string, Summary>} */
  segments = new Map();
  /** The entry that counts for each key, without the packed ones. @type {Map<string, Entry>} */
  entries = new Map();
  /** Packs by conversation. @type {Map<string | undefined, Pack[]>} */
  #packs = new Map();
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
    for (const each of summary.packs) this.#packs.set(each.conv, [...(this.#packs.get(each.conv) ?? []), each]);
    for (const entry of summary.entries) {
      if (entry.isRecord && !entry.hash) continue;
      if (entry.at > (this.entries.get(entry.key)?.at ?? -Infinity)) this.entries.set(entry.key, entry);
    }
  }

  /** @param {string} key @param {string} [conv] */
  find(key, conv) {
    for (const each of this.#packs.get(conv) ?? []) {
      const entry = findIn(each, key);
      if (entry) return entry;
    }
    return this.entries.get(key);
  }

  /** Whether a segment has a certain entry. @param {{ id: string }} segment @param {(entry: Entry) => boolean} isWanted */
  some(segment, isWanted) {
    const { entries, packs } = this.summaryOf(segment);
    for (const each of packs) for (const entry of unpack(each)) if (isWanted(entry)) return true;
    return entries.some(isWanted);
  }

  /** @param {{ id: string }} segment One that was added. */
  summaryOf({ id }) {
    return /** @type {Summary} */ (this.segments.get(id));
  }

  /**
   * @param {string} id @param {string} text Content of the segment. @param {Log} log
   * @param {boolean} isTrusted Whether the keys of contacts count.
   */
  async add(id, text, log, isTrusted) {
    const entries = [];
    for (const lines of batchesOf(text)) {
      for (const line of lines) {
        const entry = entryOf(line, log);
        if (entry?.isRecord && (isTrusted || !line.contact)) entry.hash = await hashOfRecord(line);
        if (entry) entries.push(entry);
      }
    }
    const row = {
      id,
      length: text.length,
      at: entries.reduce((newest, { at }) => Math.max(newest, at), 0),
      ...pack(entries),
    };
    await this.#vault.write([{ table: TABLE, key: id, row }]);
    this.#index(row);
  }

  /** Forgets all other segments. Returns the conversations in them. @param {readonly { id: string }[]} present */
  async retain(present) {
    const ids = new Set(present.map(({ id }) => id));
    const gone = [...this.segments.values()].filter(({ id }) => !ids.has(id));
    if (!gone.length) return [];
    await this.#vault.write(gone.map(({ id }) => ({ table: TABLE, key: id })));
    for (const { id } of gone) this.segments.delete(id);
    this.entries.clear();
    this.#packs.clear();
    for (const summary of this.segments.values()) this.#index(summary);
    return gone.flatMap(({ entries, packs }) => [...entries, ...packs].flatMap(({ conv }) => conv ?? []));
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
    const { at, n, era } = (entry.about && this.find(about, conv)) || entry;
    return this.isErased(about) || deletions.has({ conv, mid: about, at, n, era });
  }
}
