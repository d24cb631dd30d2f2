// Keys of input methods, and of keyboards without Latin letters.

/** `keyCode` of a key that an input method has used. Safari reports the last one after the end of the composition. */
const USED = 229;

/** Hides the keys that compose, confirm or cancel a word from all other handlers. @param {Window} page */
export function hideComposingKeys(page) {
  const hide = (/** @type {KeyboardEvent} */ event) => {
    if (!event.isComposing && event.keyCode !== USED) return;
    event.stopImmediatePropagation();
    // The browser would close the dialog around the field.
    if (!event.isComposing && event.key === "Escape") event.preventDefault();
  };
  page.addEventListener("keydown", hide, { capture: true });
}

/** Returns the letter of a shortcut in lower case. In other scripts, the place of the key counts. @param {KeyboardEvent} event */
export const shortcutOf = ({ key, code }) => (/^\p{ASCII}/u.test(key) ? key : code.replace("Key", "")).toLowerCase();
