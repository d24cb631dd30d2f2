// Shared locks: marks that any number of tabs can hold. The browser releases them when a tab closes or crashes.

/** Takes a lock. Returns a function that releases it, and resolves when it has. @param {string} name */
export function holdLock(name) {
  let end = () => {};
  /** @type {Promise<void>} */
  const ended = new Promise((resolve) => (end = resolve));
  const held = navigator.locks?.request(name, { mode: "shared" }, () => ended);
  return async () => {
    end();
    await held;
  };
}

/** Returns how often a lock is held, in this tab and all others. @param {string} name */
export async function countHolders(name) {
  const { held = [] } = (await navigator.locks?.query()) ?? {};
  return held.filter((lock) => lock.name === name).length;
}
