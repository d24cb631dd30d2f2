// Side store: a few values in `localStorage` that belong to a database. Browsers count this space apart from IndexedDB, and
// Chromium keeps it when it evicts the database. It has the name of the device, and what the user wrote while the database was full.

import { isWithdrawalChange } from "../model/withdrawal.js";

/** @import { Change } from "./data.js" */

/** Whether a change has something that the user has written. Reports of read messages can wait. @param {Change} change */
export function isWritten(change) {
  const { table, row } = change;
  if (table === "outbox") return row?.read === undefined;
  return ["drafts", "replies", "edits"].includes(table) || isWithdrawalChange(change);
}

export class SideStore {
  #name;
  #prefix;

  /** @param {string} name Name of the database. */
  constructor(name) {
    this.#name = name;
    this.#prefix = `${name} side `;
  }

  /** Device to which the database belongs. */
  get device() {
    return this.#use((storage) => storage.getItem(`${this.#prefix}device`)) ?? undefined;
  }

  set device(device) {
    this.#use((storage) => storage.setItem(`${this.#prefix}device`, device ?? ""));
  }

  /** Changes that the database lacks. @returns {Change[]} */
  get changes() {
    return (
      this.#use((storage) => this.#keys(storage, "row ").map((key) => JSON.parse(storage.getItem(key) ?? ""))) ?? []
    );
  }

  /** Keeps changes of unsent messages and drafts. Returns false for others, and without space. @param {Change[]} changes */
  keep(changes) {
    return (
      changes.every(isWritten) &&
      !!this.#use((storage) => {
        for (const change of changes) storage.setItem(this.#keyOf(change), JSON.stringify(change));
        return true;
      })
    );
  }

  /** Deletes the kept changes of rows that were written to the database. @param {Change[]} changes */
  drop(changes) {
    for (const change of changes)
      if (isWritten(change)) this.#use((storage) => storage.removeItem(this.#keyOf(change)));
  }

  /** Deletes all values, and the record of encrypted conversations. */
  erase() {
    const isOwn = (/** @type {string} */ key) => key.startsWith(this.#prefix) || key.startsWith(`${this.#name} seal `);
    this.#use((storage) =>
      Object.keys(storage)
        .filter(isOwn)
        .forEach((key) => storage.removeItem(key)),
    );
  }

  /** @param {Change} change */
  #keyOf({ table, key }) {
    return `${this.#prefix}row ${table} ${key}`;
  }

  /** Returns keys in the order of the alphabet, which is that of unsent messages. @param {Storage} storage @param {string} start */
  #keys(storage, start) {
    return Object.keys(storage)
      .filter((key) => key.startsWith(this.#prefix + start))
      .sort();
  }

  /** @template T @param {(storage: Storage) => T} use */
  #use(use) {
    try {
      return use(localStorage);
    } catch {
      // This storage is missing, forbidden or full. The chat then relies on the database alone.
      return undefined;
    }
  }
}
