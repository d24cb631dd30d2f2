// Vault: the stored keys of this device, which all tabs share.
//
// Promises: no tab changes keys by rows that it has read before another tab's change, because that could use a key twice. So the
// lock is never stolen. A page that freezes gives it up, and then stores nothing more of its task.

import { WaitWatch, WriteQueue, acquireLock, frozenError, withLock } from "../client/encryption-port.js";
import { queue } from "./concurrency-limit.js";

/** @import { Key, Store } from "../client/rookery.js" */
/** @import { Failure } from "../client/encryption-port.js" */
/** @typedef {{ table: string, key: Key, row?: unknown }} Change */

/** Larger than all keys. */
const LAST = "\uffff";
const ENDED = "the encryption has ended";
/** Tables that change with single messages. No state that a tab shows depends on them. */
const UNSHOWN = [
  "audiences",
  "contents",
  "coverages",
  "edit-copies",
  "ends",
  "mids",
  "senders",
  "unchecked",
  "unopened-generations",
  "wanted",
];

export class Vault {
  #store;
  #writes;
  #name;
  #changed;
  #isClosed = false;
  /** @type {BroadcastChannel | undefined} */
  #channel;
  /** Order of the tasks of this tab. */
  #inOrder = queue();
  #waits;
  /** Set while a task of `locked` runs. Aborted when the page has given up its lock. @type {AbortSignal | undefined} */
  #lost;
  /** Whether the last write since the start of that task has succeeded. */
  #hasStored = false;

  /**
   * @param {Store} store
   * @param {string} [name] Name for the other tabs. Missing if the store belongs to this tab alone.
   * @param {() => void} [changed] Called after each change by any tab, except those in `UNSHOWN`.
   * @param {(source: unknown, failure?: Failure) => void} [blocked] Called when the vault waits for the store or for another tab,
   *   and when it goes on.
   */
  constructor(store, name, changed = () => {}, blocked = () => {}) {
    this.#store = store;
    /** @type {WriteQueue} */
    this.#writes = new WriteQueue(store, (failure) => blocked(this.#writes, failure));
    this.#waits = new WaitWatch((failure) => blocked(this, failure));
    this.#name = name;
    this.#changed = changed;
    if (!name) return;
    this.#channel = new BroadcastChannel(name);
    this.#channel.onmessage = () => changed();
  }

  get isClosed() {
    return this.#isClosed;
  }

  /** After the user has signed out, nothing may be read or stored: that would create the deleted database again. */
  get #open() {
    if (this.#isClosed) throw new Error(ENDED);
    return this.#store;
  }

  /** @param {string} table @param {Key} key @returns {Promise<any>} */
  async get(table, key) {
    return (await this.#open.read(table, { from: key, to: key }))[0];
  }

  /**
   * Returns all rows, or those whose key begins with `start`.
   *
   * @param {string} table @param {string} [start] @returns {Promise<any[]>}
   */
  async all(table, start) {
    return this.#open.read(
      table,
      start === undefined ? { from: "", to: [LAST] } : { from: [start], to: [start, LAST] },
    );
  }

  /** Returns the rows up to a key. @param {string} table @param {string} to @returns {Promise<any[]>} */
  async upTo(table, to) {
    return this.#open.read(table, { from: "", to });
  }

  /** Writes all rows or none. Waits while the store is full. @param {Change[]} changes */
  async write(changes) {
    // The writes of an interrupted task cannot be told from others, so all fail until it has ended.
    const signal = this.#lost;
    const isStored = !this.#isClosed && !signal?.aborted && (await this.#writes.write(changes, { signal }));
    this.#hasStored = isStored;
    if (!isStored) throw this.#isClosed ? new Error(ENDED) : frozenError();
    if (changes.every(({ table }) => UNSHOWN.includes(table))) return;
    this.#channel?.postMessage(0);
    this.#changed();
  }

  /** Deletes rows without the lock and ahead of waiting writes, which can store them again. @param {Omit<Change, "row">[]} removals */
  async removeAtOnce(removals) {
    await this.#open.write(removals);
  }

  /** Whether other tabs use the same store. */
  get #isShared() {
    return !!this.#name && !!globalThis.navigator?.locks;
  }

  /**
   * Runs a task that reads rows and changes them, while no other tab runs one. A task that a freeze has interrupted before its last write
   * runs again, as after a crash.
   *
   * @template T @param {() => Promise<T>} task @returns {Promise<T>}
   */
  locked(task) {
    return this.#inOrder(async () => {
      if (!this.#isShared) return task();
      for (;;) {
        const { lost, release } = await acquireLock(`${this.#name}`).finally(this.#waits.begin().end);
        this.#lost = lost;
        this.#hasStored = false;
        try {
          const result = await task();
          if (!lost.aborted || this.#hasStored) return result;
        } catch (error) {
          if (!lost.aborted) throw error;
        } finally {
          this.#lost = undefined;
          release();
        }
      }
    });
  }

  /**
   * Runs a long task in one tab only. Another tab runs it after the end of that tab, or after its freeze.
   *
   * @param {string} name @param {(lost: AbortSignal) => Promise<unknown>} task Must stop soon after its signal aborts.
   */
  alone(name, task) {
    void (this.#isShared ? withLock(`${this.#name} ${name}`, task) : task(new AbortController().signal));
  }

  /**
   * Runs a task while no other tab runs one of this name. Runs it without the lock if the signal ends the wait.
   *
   * @template T @param {string} name @param {AbortSignal} signal @param {() => Promise<T>} task @returns {Promise<T>}
   */
  async aloneUntil(name, signal, task) {
    if (!this.#isShared) return task();
    const lock = await acquireLock(`${this.#name} ${name}`, { signal }).catch((error) => {
      if (!signal.aborted) throw error;
    });
    return task().finally(lock?.release);
  }

  /** Deletes all keys. */
  erase() {
    return this.#store.erase();
  }

  close() {
    this.#isClosed = true;
    this.#writes.close();
    this.#channel?.close();
    this.#changed = () => {};
  }
}
