// Attention: whether a person is at this page, judged by its visibility and by recent input.

import { timerDelay } from "../../client/internal.js";
import { isInFront } from "./platform.js";

/** Time without input after which the person counts as away, in milliseconds. */
const AWAY_AFTER = 120_000;
/** Events that only a person causes. The page also scrolls by itself, and screen readers send no keys. */
const INPUTS = ["pointerdown", "pointermove", "keydown", "wheel", "touchmove", "click", "input"];

/** @type {Set<(isAttended: boolean) => void>} */
const listeners = new Set();
/** Time of the last input. Opening the page, or returning to it, counts as one. */
let lastInput = Date.now();
/** @type {ReturnType<typeof setTimeout> | undefined} */
let timer;

/** Whether the page is in front, and has had input lately. A clock that was set back counts as a long time. */
export const isAttended = () => isInFront() && Math.abs(Date.now() - lastInput) < AWAY_AFTER;

/** Last value that the listeners got. */
let announced = isAttended();

/** `isAttended` as an observable value. Listeners hear only of changes. */
export const attention = {
  get value() {
    return isAttended();
  },
  /** @param {(isAttended: boolean) => void} listener */
  subscribe(listener) {
    listeners.add(listener);
    return () => void listeners.delete(listener);
  },
};

function update() {
  const isNow = isAttended();
  clearTimeout(timer);
  if (isNow) timer = setTimeout(update, timerDelay(lastInput + AWAY_AFTER - Date.now()));
  if (isNow === announced) return;
  announced = isNow;
  for (const listener of [...listeners]) listener(isNow);
}

/** @param {Event} event */
function noteInput(event) {
  // Browsers also send a move if the content changes under a resting pointer.
  if (event instanceof PointerEvent && event.type === "pointermove" && !event.movementX && !event.movementY) return;
  // The timer is late after the computer has slept.
  if (announced && !isAttended()) update();
  lastInput = Date.now();
  if (!announced) update();
}

for (const type of INPUTS) addEventListener(type, noteInput, { capture: true, passive: true });
addEventListener("focus", noteInput);
addEventListener("blur", update);
document.addEventListener("visibilitychange", (event) => (document.hidden ? update() : noteInput(event)));
update();
