// Lifted message: stands above its menu, while the other messages fade.

import { visibleHeight } from "../ui/viewport.js";

import { closeMenu } from "../ui/menu.js";

/** Distance between the message, the menu and the edges, in pixels. */
const GAP = 8;
/** Height of a large message that stays visible, in pixels. The menu scrolls if it lacks room then. */
const SHOWN_MIN = 120;

/**
 * Puts an open menu below its message. Both move up if necessary. A long text shows its end, and a picture shrinks.
 *
 * @param {HTMLElement} row @param {HTMLElement} menu @param {HTMLElement} [picture] The pressed one of an album.
 */
export function liftMessage(row, menu, picture) {
  const area = row.closest("message-list");
  if (!area) return;
  const place = () => {
    const limits = area.getBoundingClientRect();
    const { top, bottom } = extentOf(row, picture);
    const shown = Math.min(bottom - top, SHOWN_MIN, limits.height / 3);
    const highest = limits.top + GAP + shown;
    menu.style.maxHeight = `${visibleHeight() - highest - 2 * GAP}px`;
    const isVisual = row.matches(".with-photo, .with-video");
    const wanted = Math.max(bottom, highest, isVisual ? limits.top + GAP + bottom - top : 0);
    const end = Math.min(wanted, limits.bottom, visibleHeight() - menu.offsetHeight - 2 * GAP);
    menu.style.top = `${end + GAP}px`;
    // Below a long caption, the picture would become a dot.
    const least = shown / Math.min(bottom - top, limits.height);
    const scale = isVisual ? Math.min(1, Math.max(least, (end - limits.top - GAP) / (bottom - top))) : 1;
    row.style.setProperty("--lift", `${end - bottom}px`);
    row.style.setProperty("--lift-scale", `${scale}`);
    // All parts shrink towards the same point.
    for (const part of /** @type {HTMLCollectionOf<HTMLElement>} */ (row.children))
      part.style.setProperty("--lift-origin", `${bottom - layoutTopOf(part, row)}px`);
  };
  area.classList.add("faded");
  menu.classList.add("below-message");
  // A row that renders again loses its classes.
  row.toggleAttribute("data-lifted", true);
  place();
  // A new message arrives, or the keyboard of a phone closes.
  const observer = new ResizeObserver(place);
  for (const each of [area, row.parentElement ?? row]) observer.observe(each);
  // The menu covers the page invisibly, so that the tap that closes it hits no link or poll.
  menu.addEventListener("click", ({ target }) => target === menu && closeMenu());
  menu.addEventListener("close", () => {
    observer.disconnect();
    area.classList.remove("faded");
    row.removeAttribute("data-lifted");
  });
}

/** Returns the edges of the part that must stay visible, before it is lifted. A row ends with its reactions. @param {HTMLElement} row @param {HTMLElement} [picture] */
function extentOf(row, picture) {
  if (picture?.isConnected) {
    const top = layoutTopOf(picture, row);
    return { top, bottom: top + picture.offsetHeight };
  }
  const line = /** @type {HTMLElement | null} */ (row.querySelector(".line"));
  return { top: layoutTopOf(line ?? row, row), bottom: row.getBoundingClientRect().bottom };
}

/** Returns the top of a part in the window, without its lift. Only the children of the row move. @param {HTMLElement} part @param {HTMLElement} row */
function layoutTopOf(part, row) {
  /** @type {(element: Element | null) => number} */
  const offsetOf = (element) =>
    element instanceof HTMLElement ? element.offsetTop + offsetOf(element.offsetParent) : 0;
  return row.getBoundingClientRect().top + offsetOf(part) - offsetOf(row);
}
