// Row changes: the messages and relations of one update, merged with the stored ones.

import { isErasable, stripped } from "../model/row.js";
import { merge } from "./merge.js";
import { KEYS, purgeChange, textOf } from "./tables.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Change } from "../storage/data.js" */
/** @import { Erasure } from "./erasures.js" */
/** @import { Lookups } from "./lookups.js" */

/** Whether two values are stored alike. @param {unknown} a @param {unknown} b */
export const isEqual = (a, b) => a === b || JSON.stringify(a) === JSON.stringify(b);

export class RowChanges {
  /** @type {Map<string, Change>} */
  #changes = new Map();
  /** Messages that this update has written, by conversation and id. @type {Map<string, Row>} */
  #messages = new Map();
  #stored;

  /** @param {Lookups} stored */
  constructor(stored) {
    this.#stored = stored;
  }

  get all() {
    return [...this.#changes.values()];
  }

  /** Adds a change of any table. @param {Change} change */
  put(change) {
    this.#changes.set(`${change.table} ${textOf(change.key)}`, change);
  }

  /** @param {string} table @param {Change["key"]} key */
  #get(table, key) {
    return this.#changes.get(`${table} ${textOf(key)}`)?.row;
  }

  /** Returns the present form of a message, also of a deleted one. @param {Conv} conv @param {string} mid @returns {Row | undefined} */
  find(conv, mid) {
    const forms = this.#forms(conv, mid);
    return forms.length ? forms.reduce((row, other) => merge(row, other)) : undefined;
  }

  /** @param {Conv} conv @param {string} mid */
  #forms(conv, mid) {
    const written = this.#messages.get(`${conv} ${mid}`);
    return written ? [written] : this.#stored.message(conv, mid);
  }

  /** Merges a message. Returns its forms before and after. @param {Row} incoming */
  mergeMessage(incoming) {
    const { conv, mid = "" } = incoming;
    const old = this.find(conv, mid);
    let row = merge(old, incoming);
    if (this.#hasErasure(conv, mid)) {
      if (isErasable(row)) row = stripped(row);
      this.put({ table: "erasures", key: [conv, mid] });
    }
    this.#write(row);
    // The encryption has a copy of each content that it has seen.
    if (row.erased && !(old?.erased && incoming.erased)) this.put(purgeChange(conv, mid, "erased"));
    return { old, row };
  }

  /** The same for a relation. @param {Row} incoming */
  mergeRelation(incoming) {
    const { conv, reply_to: target = "" } = incoming;
    const key = KEYS.notes(incoming);
    /** @type {Row | undefined} */
    const old = this.#get("notes", key) ?? this.#stored.relation(incoming);
    const row = merge(old, incoming);
    if (!isEqual(old, row)) this.put({ table: "notes", key, row });
    if (this.find(conv, target)?.erased || this.#hasErasure(conv, target))
      this.put(purgeChange(conv, target, "erased"));
    return { old, row };
  }

  /**
   * Erases a message, also one that arrives later. Returns its form if it is stored.
   *
   * @param {Conv} conv @param {string} mid @param {Pick<Erasure, "ttl_s" | "isSilent">} [ifMissing] Fields of the record otherwise.
   */
  erase(conv, mid, { ttl_s, isSilent } = {}) {
    const old = this.find(conv, mid);
    if (old && !isErasable(old)) return;
    if (old) return this.mergeMessage(stripped(old)).row;
    if (this.#hasErasure(conv, mid)) return;
    const row = { conv, mid, ...(ttl_s && { ttl_s }), ...(isSilent && { isSilent }) };
    this.put({ table: "erasures", key: [conv, mid], row });
    this.put(purgeChange(conv, mid, "erased"));
  }

  /** @param {Conv} conv @param {string} mid */
  #hasErasure(conv, mid) {
    return !!this.#get("erasures", [conv, mid]) || this.#stored.hasErasure(conv, mid);
  }

  /** Writes a message, unless it is stored so. Its place changes with its numbers. @param {Row} row */
  #write(row) {
    const { conv, mid = "" } = row;
    const forms = this.#forms(conv, mid);
    if (forms.length === 1 && isEqual(forms[0], row)) return;
    // A node chooses the numbers, and must not cover the line about a change with a message.
    const place = KEYS.messages(row);
    const other = this.#get("messages", place) ?? this.#stored.messageAt(row);
    if (other?.change && !row.change && other.mid !== mid) return;
    for (const key of forms.map(KEYS.messages)) {
      // Another message of this update can have taken the place.
      if ((this.#get("messages", key)?.mid ?? mid) === mid) this.put({ table: "messages", key });
    }
    this.put({ table: "messages", key: place, row });
    this.#messages.set(`${conv} ${mid}`, row);
  }
}
