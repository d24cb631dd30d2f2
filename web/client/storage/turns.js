// Turns: keeps the log and the history from storing messages of one conversation at the same time.

export class Turns {
  /** Last task of each conversation. @type {Map<string, Promise<unknown>>} */
  #last = new Map();

  /** Runs a task after the earlier ones of its conversations. @template T @param {string[]} convs @param {() => Promise<T>} task */
  async take(convs, task) {
    const result = Promise.allSettled(convs.map((conv) => this.#last.get(conv))).then(task);
    for (const conv of convs) this.#last.set(conv, result);
    try {
      return await result;
    } finally {
      for (const conv of convs) if (this.#last.get(conv) === result) this.#last.delete(conv);
    }
  }
}
