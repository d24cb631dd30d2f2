// Live: observable values, and answers that arrive later.

import { Refusal } from "./http.js";

/** @import * as rookery from "./rookery.js" */
/** @import { Fault } from "./http.js" */
/** @typedef {typeof import("./actions.js")} Actions */
/**
 * Methods for the functions of `actions.js`: their first parameter is the object itself.
 *
 * @template {keyof Actions} Name
 * @typedef {{ [Each in Name]: Actions[Each] extends (owner: any, ...given: infer Given) => infer Result
 *   ? (...given: Given) => Promise<Awaited<Result>> : never }} Methods
 */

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
export function join(set, entry) {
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
  /** @type {Set<{ hear: (value: T) => void }>} */
  const hearers = new Set();
  /** @param {(value: T) => void} hear */
  const subscribe = (hear) => {
    const end = join(hearers, { hear });
    if (hearers.size === 1) onUse(true);
    hear(value);
    return end;
  };
  return {
    subscribe,
    get value() {
      onUse(false);
      return value;
    },
    get isWatched() {
      return hearers.size > 0;
    },
    /** Returns the value, without an effect. */
    peek: () => value,
    /** Changes the value, and tells all subscribers. */
    set(next) {
      if (next === value) return;
      value = next;
      for (const { hear } of [...hearers]) {
        try {
          hear(next);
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
  /** @type {Map<unknown, (answer: { ok?: any, err?: Fault }) => void>} */
  #waiting = new Map();

  /** Returns a promise of the answer. @param {unknown} key @returns {Promise<any>} */
  wait(key) {
    return new Promise((resolve, reject) => {
      this.#waiting.set(key, ({ ok, err }) => (err ? reject(new Refusal(err)) : resolve(ok)));
    });
  }

  /** Handles an answer. Only the first one counts. @param {unknown} key @param {{ ok?: any, err?: Fault }} answer */
  arrived(key, answer) {
    this.#waiting.get(key)?.(answer);
    this.#waiting.delete(key);
  }
}

/**
 * Adds methods to a class. Their code is loaded with the first use of one of them.
 *
 * @template {new (...given: any[]) => object} Base
 * @template {keyof Actions} Name
 * @param {Base} base
 * @param {Name[]} names
 * @returns {Base & (new (...given: any[]) => Methods<Name>)}
 */
export function withActions(base, ...names) {
  const extended = class extends base {};
  for (const name of names) {
    /** @type {any} */ (extended.prototype)[name] = async function (/** @type {any[]} */ ...given) {
      return (await /** @type {Promise<any>} */ (import("./actions.js")))[name](this, ...given);
    };
  }
  return /** @type {any} */ (extended);
}
