// Menus of actions: below a button, or at the place of a right click or a long press.

import { el, isRightToLeft } from "./element.js";
import { icon } from "./icon.js";
import { openLayer } from "./layers.js";
import { visibleHeight } from "./viewport.js";

/**
 * An entry of a menu. `"-"` is a line between two groups of entries. Entries with a `tint` are coloured tiles on phones.
 *
 * @typedef {{ label: string, icon?: string, danger?: boolean, checked?: boolean, tint?: number, run: () => void }} Entry
 */

/** Closes the open menu. @type {(() => void) | undefined} */
let open;

/** Closes the open menu, if there is one. */
export function closeMenu() {
  open?.();
}

/**
 * Opens a menu. It closes after a choice, with Escape or Back, and with a click elsewhere. The focus then returns.
 *
 * @param {Element | { x: number, y: number }} at The button that opens it, or a point in the window.
 * @param {readonly (Entry | HTMLElement | "-" | false | undefined)[]} entries An element can be a row of emoji or a note.
 *   Its buttons close the menu.
 * @param {string} [dialog] Name for screen readers, if the menu contains more than actions.
 * @returns {HTMLElement}
 */
export function openMenu(at, entries, dialog) {
  closeMenu();
  const before = document.activeElement;
  // A popover of the kind `auto` would close when the button of the mouse or the finger that opened it is released.
  const menu = el("div", { class: "menu", popover: "manual", role: dialog ? "dialog" : "menu", "aria-label": dialog });
  const close = () => {
    if (open !== close) return;
    open = undefined;
    release();
    document.removeEventListener("pointerdown", outside, true);
    const lost = menu.contains(document.activeElement) || document.activeElement === document.body;
    menu.dispatchEvent(new Event("close"));
    menu.remove();
    if (lost && before instanceof HTMLElement) before.focus({ preventScroll: true });
  };
  const outside = (/** @type {Event} */ { target }) => menu.contains(/** @type {Node} */ (target)) || close();
  open = close;
  for (const entry of entries) {
    if (!entry) continue;
    if (entry === "-") {
      menu.append(el("hr"));
      continue;
    }
    if (entry instanceof HTMLElement) {
      entry.addEventListener("click", ({ target }) => /** @type {Element} */ (target).closest("button") && close());
      menu.append(entry);
      continue;
    }
    menu.append(
      el(
        "button",
        {
          type: "button",
          role: entry.checked === undefined ? "menuitem" : "menuitemradio",
          class: entry.danger ? "danger" : entry.tint === undefined ? "" : `tinted tint-${entry.tint}`,
          tabIndex: -1,
          "aria-checked": entry.checked,
          onclick: () => {
            close();
            entry.run();
          },
          onpointermove: (/** @type {PointerEvent} */ event) =>
            event.pointerType === "mouse" && /** @type {HTMLElement} */ (event.currentTarget).focus(),
        },
        entry.icon ? icon(entry.icon) : null,
        el("span", { text: entry.label }),
        entry.checked ? icon("check") : null,
      ),
    );
  }
  menu.addEventListener("keydown", (event) => {
    if (event.key !== "Escape" && event.key !== "Tab") {
      moveFocus(menu, event);
      return;
    }
    event.preventDefault();
    event.stopPropagation();
    close();
  });
  // Inside an open dialog, elements outside of it are inert. Screen readers find a menu better inside the main part.
  const from = at instanceof Element ? at : before;
  (from?.closest("dialog") ?? from?.closest("main") ?? document.body).append(menu);
  const release = openLayer({ element: menu, close });
  menu.showPopover();
  placeMenu(menu, at);
  document.addEventListener("pointerdown", outside, true);
  /** @type {HTMLElement | null} */ (menu.querySelector("button"))?.focus({ preventScroll: true });
  return menu;
}

/**
 * Moves the focus with the arrow keys, also in a field of several columns.
 *
 * @param {HTMLElement} menu
 * @param {KeyboardEvent} event
 */
export function moveFocus(menu, event) {
  const { key, target } = event;
  if (!/^(Arrow|Home|End)/.test(key) || (target instanceof HTMLInputElement && key !== "ArrowDown")) return;
  event.preventDefault();
  const buttons = [...menu.querySelectorAll("button")];
  const now = buttons.indexOf(/** @type {HTMLButtonElement} */ (document.activeElement));
  const forward = isRightToLeft(menu) ? -1 : 1;
  const step = key === "ArrowRight" ? forward : key === "ArrowLeft" ? -forward : 0;
  const next =
    key === "Home"
      ? 0
      : key === "End"
        ? -1
        : step
          ? (now + step) % buttons.length
          : indexInNextRow(buttons, now, key === "ArrowDown");
  buttons.at(next)?.focus();
}

/**
 * Index of the nearest button in the next row of buttons. After the last row comes the first one.
 *
 * @param {HTMLButtonElement[]} buttons
 * @param {number} now
 * @param {boolean} down
 */
function indexInNextRow(buttons, now, down) {
  const from = buttons[now]?.getBoundingClientRect();
  if (!from) return 0;
  const boxes = buttons.map((button) => button.getBoundingClientRect());
  const beyond = boxes.map(({ top }) => (down ? top - from.top : from.top - top));
  const nextRow = Math.min(...beyond.filter((distance) => distance > 4));
  if (nextRow === Infinity) return down ? 0 : -1;
  const distance = (/** @type {number} */ index) =>
    Math.abs((beyond[index] ?? 0) - nextRow) < 4 ? Math.abs((boxes[index]?.left ?? 0) - from.left) : Infinity;
  return boxes.reduce((best, _, index) => (distance(index) < distance(best) ? index : best), 0);
}

/**
 * Keeps the menu inside the window, and near the button or point.
 *
 * @param {HTMLElement} menu
 * @param {Element | { x: number, y: number }} at
 */
function placeMenu(menu, at) {
  const { offsetWidth: width, offsetHeight: height } = menu;
  const box =
    at instanceof Element ? at.getBoundingClientRect() : { left: at.x, right: at.x + width, top: at.y, bottom: at.y };
  // At a point, the menu opens in the direction of the text if it has room there.
  const opensLeft =
    at instanceof Element
      ? box.left + box.right > innerWidth
      : isRightToLeft(menu)
        ? at.x - width >= 8
        : at.x + width > innerWidth - 8;
  const x = opensLeft ? (at instanceof Element ? box.right : at.x) - width : box.left;
  const below = box.bottom + 4 + height <= visibleHeight() - 8;
  const y = below ? box.bottom + 4 : box.top - 4 - height;
  menu.style.left = `${Math.max(8, Math.min(x, innerWidth - width - 8))}px`;
  menu.style.top = `${Math.max(8, Math.min(y, visibleHeight() - height - 8))}px`;
  menu.style.transformOrigin = `${opensLeft ? "right" : "left"} ${below ? "top" : "bottom"}`;
}
