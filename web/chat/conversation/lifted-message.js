// Lifted message: stands above its menu, while the other messages fade.

import { visibleHeight } from "../ui/viewport.js";

import { closeMenu } from "../ui/menu.js";

/** Distance between the message, the menu and the edges, in pixels. */
const GAP = 8;
/** Height of a long message that stays visible, in pixels. The menu scrolls if it lacks room then. */
const SHOWN_MIN = 120;

/** Puts an open menu below its message. Both move up if necessary. @param {HTMLElement} row @param {HTMLElement} menu */
export function liftMessage(row, menu) {
  const area = row.closest("message-list");
  if (!area) return;
  const place = () => {
    const limits = area.getBoundingClientRect();
    // Only the children of the row move. They end with the reactions.
    const { bottom } = row.getBoundingClientRect();
    const shown = Math.min(row.querySelector(".line")?.clientHeight ?? 0, SHOWN_MIN, limits.height / 3);
    const highest = limits.top + GAP + shown;
    menu.style.maxHeight = `${visibleHeight() - highest - 2 * GAP}px`;
    const end = Math.min(Math.max(bottom, highest), limits.bottom, visibleHeight() - menu.offsetHeight - 2 * GAP);
    menu.style.top = `${end + GAP}px`;
    row.style.setProperty("--lift", `${end - bottom}px`);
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
