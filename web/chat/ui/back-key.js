// Android's Back key before the first touch. Chromium skips the history entries that a page adds without a gesture, such
// as the chat of a notification, until the user touches the page. A close watcher receives the key meanwhile.

/** Set while Chromium would skip entries. @type {AbortController | undefined} */
let skipping;
/** @type {{ destroy(): void } | undefined} */
let watcher;

/** Call this when the page adds an entry to the history. */
export function noteNewEntry() {
  const isAndroid = "CloseWatcher" in window && matchMedia("(pointer: coarse)").matches;
  if (skipping || !isAndroid || navigator.userActivation.isActive) return;
  const options = { capture: true, signal: (skipping = new AbortController()).signal };
  addEventListener("click", endSkipping, options);
  // Escape is no gesture. It is the Back key of a tablet's keyboard, and must reach the watcher.
  const onKey = (/** @type {KeyboardEvent} */ event) =>
    event.key === "Escape" ? watcher && event.stopPropagation() : endSkipping();
  addEventListener("keydown", onKey, options);
}

/** Calls `back` at the next Back, if the history cannot serve it. Replaces the previous function. @param {() => void} [back] */
export function watchBackKey(back) {
  watcher?.destroy();
  const { CloseWatcher } = /** @type {any} */ (window);
  watcher = back && skipping && Object.assign(new CloseWatcher(), { onclose: back });
}

function endSkipping() {
  skipping?.abort();
  skipping = undefined;
  watchBackKey();
}
