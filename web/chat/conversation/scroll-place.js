// Keeps the place of the reader while rows of a scrolling area change.

import { isIos } from "../ui/platform.js";

/** Height of a part of a row that is too small to read, in pixels. */
const EDGE = 24;

/** The part of a row that the user reads. Lines above it can come and go. @param {Element} row */
function topOf(row) {
  return (row.querySelector(":scope > .line, :scope > .change-line") ?? row).getBoundingClientRect().top;
}

export class ScrollPlace {
  /** Visible rows and their distances from the top of the area. @type {[row: Element, top: number][]} */
  #rows = [];

  /**
   * @param {Element} area
   * @param {Element} list Its children are the rows.
   */
  constructor(area, list) {
    this.area = area;
    this.list = list;
  }

  /** The first visible row. */
  get first() {
    return this.#rows[0]?.[0];
  }

  /** The last row that is visible to its end. */
  get last() {
    // The shadow or the tail of a bubble can be hidden.
    const bottom = this.area.getBoundingClientRect().bottom + 12;
    return this.#rows.findLast(([row]) => row.isConnected && row.getBoundingClientRect().bottom <= bottom)?.[0];
  }

  /** The rows of which the user can read more than an edge. */
  get inView() {
    const { top, bottom } = this.area.getBoundingClientRect();
    const isInView = (/** @type {Element} */ row) =>
      row.isConnected && topOf(row) < bottom - EDGE && row.getBoundingClientRect().bottom > top + EDGE;
    return this.#rows.map(([row]) => row).filter(isInView);
  }

  /** Returns the first row that ends below a line. @param {number} offset Distance of the line from the top of the area. */
  rowAt(offset) {
    const line = this.area.getBoundingClientRect().top + offset;
    const rows = this.list.children;
    let low = 0;
    for (let high = rows.length; low < high;) {
      const middle = (low + high) >> 1;
      if (/** @type {Element} */ (rows[middle]).getBoundingClientRect().bottom <= line) low = middle + 1;
      else high = middle;
    }
    return rows.item(low);
  }

  /** Remembers the visible rows. */
  remember() {
    const { top, bottom } = this.area.getBoundingClientRect();
    this.#rows = [];
    for (let row = this.rowAt(0); row; row = row.nextElementSibling) {
      const place = topOf(row);
      if (place > bottom) break;
      this.#rows.push([row, place - top]);
    }
  }

  /** Scrolls so that the remembered rows are where they were. */
  restore() {
    const kept = this.#rows.find(([row]) => row.isConnected);
    if (!kept) return;
    const moved = topOf(kept[0]) - this.area.getBoundingClientRect().top - kept[1];
    if (Math.abs(moved) < 1) return;
    // iOS ignores a new position while the list glides after a flick. A list that cannot scroll stops.
    const { style } = /** @type {HTMLElement} */ (this.area);
    if (isIos()) style.overflowY = "hidden";
    this.area.scrollTop += moved;
    style.overflowY = "";
  }

  /** @param {() => void} change A change of the rows. */
  keep(change) {
    this.remember();
    change();
    this.restore();
  }
}
