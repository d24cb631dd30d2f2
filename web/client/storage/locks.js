// Locks: Web Locks by key, for the tabs that share a database. A tab holds a lock as long as any of its tasks needs it.

import { acquireLock } from "./web-lock.js";

/** Wait after which a tab takes a lock from another one, which the browser may have stopped. In milliseconds. */
const STEAL_AFTER = 5_000;

/** Lock of this tab, with the tasks that need it. @typedef {{ tasks: Set<AbortController>, granted: Promise<void>, release(): void }} Hold */

export class Locks {
  #name;
  /** @type {Map<string, Hold>} */
  #holds = new Map();

  /** @param {string} name Name of the database. */
  constructor(name) {
    this.#name = name;
  }

  /**
   * Runs a task while no other tab has any of its keys.
   *
   * @template T @param {Iterable<string>} keys @param {AbortController} end Aborted when this tab loses a key.
   * @param {() => Promise<T>} task
   */
  async hold(keys, end, task) {
    /** @type {Hold[]} */
    const holds = [];
    try {
      // One order for all tabs excludes deadlocks.
      for (const key of [...keys].sort()) {
        const hold = this.#holds.get(key) ?? this.#request(key);
        hold.tasks.add(end);
        holds.push(hold);
        await hold.granted;
      }
      return await task();
    } finally {
      for (const hold of holds) if (hold.tasks.delete(end) && !hold.tasks.size) hold.release();
    }
  }

  /** @param {string} key */
  #request(key) {
    const name = `${this.#name} ${key}`;
    let unlock = () => {};
    const lose = () => {
      hold.release();
      for (const end of hold.tasks) end.abort();
    };
    const waiting = new AbortController();
    const timer = setTimeout(() => waiting.abort(), STEAL_AFTER);
    const acquire = async () => {
      const lock = await acquireLock(name, { signal: waiting.signal }).catch(() => acquireLock(name, { steal: true }));
      unlock = lock.release;
      if (lock.lost.aborted) lose();
      else lock.lost.addEventListener("abort", lose);
    };
    /** @type {Hold} */
    const hold = {
      tasks: new Set(),
      granted: acquire()
        .catch(() => {
          // A page that gets no locks at all cannot share its database either.
        })
        .finally(() => clearTimeout(timer)),
      release: () => {
        if (this.#holds.get(key) === hold) this.#holds.delete(key);
        unlock();
      },
    };
    this.#holds.set(key, hold);
    return hold;
  }
}
