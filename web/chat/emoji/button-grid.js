// Button grid: buttons that are one stop for the Tab key. The arrow keys move between them.

import { el } from "../ui/element.js";
import { moveFocus } from "../ui/menu.js";

/** @param {string} className @param {string} label @param {HTMLButtonElement[]} buttons */
export function buttonGrid(className, label, buttons) {
  const grid = el("div", { class: className, role: "group", "aria-label": label }, ...buttons);
  const setStop = (/** @type {EventTarget | null} */ stop) => {
    for (const button of buttons) button.tabIndex = button === stop ? 0 : -1;
  };
  setStop(buttons[0]);
  grid.addEventListener("focusin", ({ target }) => setStop(target));
  grid.addEventListener("keydown", (event) => moveFocus(grid, event));
  return grid;
}
