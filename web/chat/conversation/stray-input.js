// Stray input: sends typed characters and pastes to the input of the open conversation, if nothing else takes them.
// Space, Enter, Tab and the arrow keys stay with the focused element. Screen readers take their keys before the page.

import { shortcutOf } from "../ui/keys.js";

/** @import { ComposeBox } from "./compose-box.js" */

/** Elements that keep all keys while they have the focus. */
const KEY_OWNERS =
  "dialog, textarea, select, [contenteditable], input:not([type=checkbox], [type=radio], [type=range])";
/** Layers that keep all keys while they are open. */
const LAYERS = "dialog:modal, .menu:popover-open, talk-view selection-bar";
const MIDDLE_BUTTON = 1;

/** @param {ComposeBox} box */
export function catchStrayInput(box) {
  const isStray = (/** @type {Event} */ event) =>
    !event.defaultPrevented &&
    box.isOpen &&
    !document.activeElement?.closest(KEY_OWNERS) &&
    !document.querySelector(LAYERS);
  // The browser applies a key to the element that has the focus after this event.
  box.listen(window, "keydown", (event) => (isCharacter(event) || isPaste(event)) && isStray(event) && box.focus());
  // On Linux, Chromium reports each middle click as a paste, even one that opens a link.
  let isMiddleClick = false;
  box.listen(window, "mouseup", ({ button }) => {
    isMiddleClick = button === MIDDLE_BUTTON;
    if (isMiddleClick) setTimeout(() => (isMiddleClick = false));
  });
  box.listen(window, "paste", (event) => !isMiddleClick && isStray(event) && box.paste(event));
}

/** Whether a key writes a character other than a space, or begins one with an accent. @param {KeyboardEvent} event */
function isCharacter(event) {
  const { key, ctrlKey, altKey, metaKey } = event;
  // Windows reports AltGr as Ctrl and Alt. The Option key of a Mac writes characters, too.
  const isThirdLevel = event.getModifierState?.("AltGraph") || (!ctrlKey && /Mac/.test(navigator.userAgent));
  return /^(\S\p{M}*|Dead)$/u.test(key) && !metaKey && (isThirdLevel || !(ctrlKey || altKey));
}

/** @param {KeyboardEvent} event */
const isPaste = (event) => (event.ctrlKey || event.metaKey) && !event.altKey && shortcutOf(event) === "v";
