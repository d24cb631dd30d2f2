// Android's Back key before the first touch. Chromium skips the history entries that a page adds without a gesture, such
// as the chat of a notification, until the user touches the page. A close watcher receives the key meanwhile.

/** @type {AbortController | undefined} */
let watching;

/** Calls `back` at the next Back, unless the user touches the page before. @param {() => void} back */
export function watchBackKey(back) {
  const { CloseWatcher, navigator } = /** @type {any} */ (window);
  if (!CloseWatcher || navigator.userActivation.isActive || !matchMedia("(pointer: coarse)").matches) return;
  const { signal } = (watching = new AbortController());
  new CloseWatcher({ signal }).addEventListener("close", back);
  addEventListener("click", unwatchBackKey, { capture: true, signal });
  // Escape is no gesture. It is the Back key of a tablet's keyboard, and must reach the watcher.
  const onKey = (/** @type {KeyboardEvent} */ event) =>
    event.key === "Escape" ? event.stopPropagation() : unwatchBackKey();
  addEventListener("keydown", onKey, { capture: true, signal });
}

export function unwatchBackKey() {
  watching?.abort();
}
