// Web Locks of a device in a walk. The end of a tab releases its locks.

export class Locks {
  /** Requests by the name of their lock. The first one holds it. */
  #queues = new Map();
  /** Locks that were taken from their holders: `{ name, tab, from }`. */
  steals = [];

  /** Returns `navigator.locks` for a tab. */
  for(tab) {
    return {
      request: (name, ...given) => this.#request(tab, name, given.length > 1 ? given[0] : {}, given.at(-1)),
      query: async () => ({ held: [...this.#queues].flatMap(([name, queue]) => (queue.length ? { name } : [])) }),
    };
  }

  #request(tab, name, { steal, signal }, task) {
    const queue = this.#queues.get(name) ?? [];
    this.#queues.set(name, queue);
    return new Promise((resolve, reject) => {
      // A closed tab can still run the continuations of its last moment.
      if (!tab.isOpen) return;
      const request = { tab, reject };
      request.grant = () =>
        tab
          .work(Promise.resolve())
          .then(task)
          .finally(() => this.#remove(queue, request))
          .then(resolve, reject);
      if (steal && queue.length) this.steals.push({ name, tab, from: queue[0].tab });
      if (steal) queue.shift()?.reject(new DOMException("another tab has taken the lock", "AbortError"));
      queue[steal ? "unshift" : "push"](request);
      if (queue[0] === request) request.grant();
      signal?.addEventListener("abort", () => {
        if (queue.indexOf(request) < 1) return;
        this.#remove(queue, request);
        reject(signal.reason);
      });
    });
  }

  #remove(queue, request) {
    const at = queue.indexOf(request);
    if (at >= 0) queue.splice(at, 1);
    if (at === 0) queue[0]?.grant();
  }

  release(tab) {
    for (const queue of this.#queues.values())
      for (const request of queue.filter((each) => each.tab === tab).reverse()) this.#remove(queue, request);
  }
}
