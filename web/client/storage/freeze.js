// Freeze: browsers stop a page in the background, with its locks and transactions. The event `freeze` is its last chance to give
// them up, or else all other tabs wait until it wakes.

/** Name of the error of a write that a freeze has prevented. */
export const FROZEN = "FrozenError";

/** @type {Set<() => void>} */
const listeners = new Set();
let freezes = 0;
/** Set while the page is frozen. @type {Promise<void> | undefined} */
let resumed;
let resume = () => {};

// Both events go to the document, and do not bubble.
globalThis.addEventListener?.("freeze", freeze, true);
globalThis.addEventListener?.("resume", () => resume(), true);

function freeze() {
  freezes++;
  resumed ??= new Promise((resolve) => {
    resume = () => resolve((resumed = undefined));
  });
  for (const listener of [...listeners]) listener();
}

/** Calls a listener at each freeze. Returns the function that ends this. @param {() => void} listener */
export function onFreeze(listener) {
  if ("addEventListener" in globalThis) listeners.add(listener);
  return () => void listeners.delete(listener);
}

/** Returns the end of the present freeze. Undefined while the page is awake. */
export const whileFrozen = () => resumed;

/** Returns a test whether the page has been frozen at any time since this call. */
export function watchFreezes() {
  const before = resumed ? -1 : freezes;
  return () => freezes !== before;
}

/** The work can be repeated once the page is awake. */
export const frozenError = () =>
  Object.assign(new Error("the browser has frozen this page"), { name: FROZEN, retry: true });
