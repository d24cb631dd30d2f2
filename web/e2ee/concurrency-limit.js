// Concurrency limit: runs many tasks, but one after another, or only some at once.

/** Returns a function that runs tasks one after another, in the order of the calls. */
export function queue() {
  /** @type {Promise<unknown>} */
  let previous = Promise.resolve();
  /** @template T @param {() => Promise<T>} task @returns {Promise<T>} */
  return (task) => {
    const result = previous.then(task);
    previous = result.catch(() => {
      // The caller gets the error. It must not stop the next task.
    });
    return result;
  };
}

/** Returns a function that runs a task as soon as fewer than `limit` others run. @param {number} limit */
export function limiter(limit) {
  let free = limit;
  /** @type {(() => void)[]} */
  const waiting = [];
  /** @template T @param {() => Promise<T>} task @returns {Promise<T>} */
  return async (task) => {
    if (free) free--;
    else await new Promise((resolve) => waiting.push(() => resolve(undefined)));
    try {
      return await task();
    } finally {
      // The user waits for the newest task.
      const next = waiting.pop();
      if (next) next();
      else free++;
    }
  };
}
