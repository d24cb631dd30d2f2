// Keys of the list of messages. The list is one tab stop. Up and down move between the messages, and left and right
// between the links and buttons of one message.

import { isRightToLeft } from "../ui/element.js";

/** @import { MessageRow } from "../messages/message-row.js" */

/** Parts of a message that can have the focus. The buttons in `.tools` repeat its menu for the mouse. */
const CONTROLS = ":is(a[href], button, input, [controls], [tabindex]):not(message-row, .tools > *)";

export class MessageKeys {
  #scroll;
  #list;
  #openMenu;

  /** @param {HTMLElement} scroll Scrolling area, and the tab stop. @param {HTMLElement} list Parent of the rows. @param {(row: MessageRow) => void} openMenu */
  constructor(scroll, list, openMenu) {
    this.#scroll = scroll;
    this.#list = list;
    this.#openMenu = openMenu;
  }

  /** Handles a key that is pressed anywhere in the page. @param {KeyboardEvent} event */
  handle(event) {
    const { key, target } = event;
    if (key === "Tab") return this.#leaveOneStop();
    if (event.defaultPrevented || event.altKey || event.ctrlKey || event.metaKey || event.shiftKey) return;
    if (!(target instanceof HTMLElement)) return;
    const row = /** @type {MessageRow | null} */ (this.#list.contains(target) ? target.closest("message-row") : null);
    if (!row && target !== this.#scroll) return;
    const next = this.#rowFor(key, row);
    if (next) {
      next.enter();
      next.scrollIntoView({ block: "nearest" });
    } else if (row && (key === "ArrowLeft" || key === "ArrowRight") && !usesArrow(target, key))
      moveInRow(row, target, (key === "ArrowLeft") === isRightToLeft(row) ? 1 : -1);
    else if (row === target && (key === "Enter" || key === " ")) this.#openMenu(row);
    else return;
    event.preventDefault();
  }

  /** Runs just before the browser moves the focus, so drawing a row costs nothing, whatever part adds a control. */
  #leaveOneStop() {
    for (const control of this.#list.querySelectorAll(`${CONTROLS}:not([tabindex="-1"])`))
      control.setAttribute("tabindex", "-1");
    if (!this.#list.contains(document.activeElement)) return;
    // Shift+Tab would stop at the area around the focused message.
    this.#scroll.tabIndex = -1;
    setTimeout(() => (this.#scroll.tabIndex = 0));
  }

  /** Returns the row to which a key leads. @param {string} key @param {MessageRow | null} row Row with the focus. */
  #rowFor(key, row) {
    if (!["ArrowUp", "ArrowDown", "Home", "End"].includes(key)) return undefined;
    const rows = /** @type {MessageRow[]} */ ([...this.#list.querySelectorAll(":scope > :not(.inside)")]);
    if (key === "Home" || key === "End") return rows.at(key === "Home" ? 0 : -1);
    if (row) return rows[rows.indexOf(row) + (key === "ArrowUp" ? -1 : 1)];
    const { bottom } = this.#scroll.getBoundingClientRect();
    return rows.findLast((each) => each.getBoundingClientRect().top < bottom);
  }
}

/** Moves in a circle, so that the controls on both sides of a slider can be reached. @param {MessageRow} row @param {HTMLElement} from @param {1 | -1} by */
function moveInRow(row, from, by) {
  const controls = /** @type {HTMLElement[]} */ ([...row.querySelectorAll(CONTROLS)]);
  const stops = [row, ...controls.filter((each) => each.getClientRects().length && !each.matches(":disabled"))];
  const next = stops.at((stops.indexOf(from) + by) % stops.length);
  if (next === row) row.enter();
  else next?.focus();
}

/** Whether a control needs an arrow key: a slider, a player, or code that can scroll further. @param {HTMLElement} control @param {string} key */
function usesArrow(control, key) {
  if (!control.matches("pre")) return control.matches("[type=range], [controls]");
  const { scrollLeft, scrollWidth, clientWidth } = control;
  return (key === "ArrowLeft" ? scrollLeft : scrollWidth - clientWidth - scrollLeft) >= 1;
}
