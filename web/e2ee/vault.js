// Vault: the stored keys of this device, which all tabs share.

import { WriteQueue } from "../client/encryption-port.js";
import { queue } from "./concurrency-limit.js";

/** @import { Key, Store } from "../client/rookery.js" */
/** @import { Failure } from "../client/encryption-port.js" */
/** @typedef {{ table: string, key: Key, row?: unknown }} Change */

/** Larger than all keys. */
const LAST = "\uffff";
const ENDED = "the encryption has ended";
/** Tables that change with single messages. No state that a tab shows depends on them. */
const UNSHOWN = ["contents", "ends", "mids", "senders", "unchecked", "wanted"];

export class Vault {
  #store;
  #writes;
  #name;
  #changed;
  #isClosed = false;
  /** @type {BroadcastChannel | undefined} */
  #channel;
  /** Order of the tasks, if there is only this tab. */
  #inOrder = queue();

  /**
   * @param {Store} store
   * @param {string} [name] Name for the other tabs. Missing if the store belongs to this tab alone.
   * @param {() => void} [changed] Called after each change by any tab, except those in `UNSHOWN`.
   * @param {(failure?: Failure) => void} [blocked] Called when writes wait for the store, and when they go on.
   */
  constructor(store, name, changed = () => {}, blocked = undefined) {
    this.#store = store;
    this.#writes = new WriteQueue(store, blocked);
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
    if (this.#isClosed || !(await this.#writes.write(changes))) throw new Error(ENDED);
    if (changes.every(({ table }) => UNSHOWN.includes(table))) return;
    this.#channel?.postMessage(0);
    this.#changed();
  }

  /**
   * Runs a task that reads rows and changes them, while no other tab runs one.
   *
   * @template T @param {() => Promise<T>} task @returns {Promise<T>}
   */
  locked(task) {
    if (this.#name && globalThis.navigator?.locks)
      return /** @type {Promise<any>} */ (navigator.locks.request(this.#name, task));
    return this.#inOrder(task);
  }

  /**
   * Runs a long task in one tab only. Another tab runs it after the end of that tab.
   *
   * @param {string} name @param {() => Promise<unknown>} task
   */
  alone(name, task) {
    if (this.#name && globalThis.navigator?.locks) navigator.locks.request(`${this.#name} ${name}`, task);
    else task();
  }

  /**
   * Runs a task while no other tab runs one of this name. Runs it without the lock if the signal ends the wait.
   *
   * @template T @param {string} name @param {AbortSignal} signal @param {() => Promise<T>} task @returns {Promise<T>}
   */
  async aloneUntil(name, signal, task) {
    if (!this.#name || !globalThis.navigator?.locks) return task();
    /** @type {Promise<T> | undefined} */
    let result;
    await navigator.locks
      .request(`${this.#name} ${name}`, { signal }, () => (result = task()))
      .catch((error) => {
        if (!signal.aborted) throw error;
      });
    return result ?? task();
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
