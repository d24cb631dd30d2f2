// Live: observable values, and answers that arrive later.

import { Refusal } from "./network/http.js";

/** @import * as rookery from "./rookery.js" */
/** @import { Fault } from "./network/http.js" */

/**
 * Value that the library changes.
 *
 * @template T
 * @typedef {rookery.Live<T> & { readonly isWatched: boolean, peek(): T, set(value: T): void }} Live
 */

/**
 * Adds to a set, and returns the function that removes it again.
 *
 * @template T
 * @param {Set<T>} set
 * @param {T} entry
 */
export function register(set, entry) {
  set.add(entry);
  return () => void set.delete(entry);
}

/**
 * Returns an observable value. Its functions need no `this`, so that React can use them.
 *
 * @template T
 * @param {T} value
 * @param {(isWatched: boolean) => void} [onUse] Called with `false` before each reading of the value, and with `true`
 *   before the first subscription.
 * @returns {Live<T>}
 */
export function live(value, onUse = () => {}) {
  /** @type {Set<{ listener: (value: T) => void }>} */
  const listeners = new Set();
  /** @param {(value: T) => void} listener */
  const subscribe = (listener) => {
    const end = register(listeners, { listener });
    if (listeners.size === 1) onUse(true);
    listener(value);
    return end;
  };
  return {
    subscribe,
    get value() {
      onUse(false);
      return value;
    },
    get isWatched() {
      return listeners.size > 0;
    },
    /** Returns the value, without an effect. */
    peek: () => value,
    /** Changes the value, and tells all subscribers. */
    set(next) {
      if (next === value) return;
      value = next;
      for (const { listener } of [...listeners]) {
        try {
          listener(next);
        } catch (error) {
          // An error of one subscriber must not keep the value from the others.
          (globalThis.reportError ?? console.error)(error);
        }
      }
    },
    async *[Symbol.asyncIterator]() {
      /** @type {((next?: unknown) => void) | undefined} */
      let wake;
      const end = subscribe(() => wake?.());
      try {
        for (;;) {
          const seen = value;
          yield seen;
          while (seen === value)
            await new Promise((resolve) => {
              wake = resolve;
            });
        }
      } finally {
        end();
      }
    },
  };
}

/** Answers that arrive later, by a key. */
export class Answers {
  /** @type {Map<unknown, { resolve(value: any): void, reject(error: Error): void }>} */
  #pending = new Map();

  /** Returns a promise of the answer. @param {unknown} key @returns {Promise<any>} */
  wait(key) {
    return new Promise((resolve, reject) => {
      this.#pending.set(key, { resolve, reject });
    });
  }

  /** Handles an answer. Only the first one counts. Returns whether a caller has waited. @param {unknown} key @param {{ ok?: any, err?: Fault }} answer */
  settle(key, answer) {
    const caller = this.#pending.get(key);
    if (answer.err) caller?.reject(new Refusal(answer.err));
    else caller?.resolve(answer.ok);
    return this.#pending.delete(key);
  }

  /** Ends all waits. @param {Error} cause */
  rejectAll(cause) {
    for (const { reject } of this.#pending.values()) reject(cause);
    this.#pending.clear();
  }
}
