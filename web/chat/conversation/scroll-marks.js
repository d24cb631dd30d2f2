// Marks that stay in view while the messages scroll: the day at the top, and the author's picture at the bottom.

import { dayName } from "../ui/dates.js";
import { el } from "../ui/element.js";

/** Time after the last movement until the day fades. */
const SHOWN_MS = 1_200;

export class FloatingDay {
  #label = el("span");
  #timer = 0;
  element = el("div", { class: "day floating", "aria-hidden": "true" }, this.#label);

  /** @param {number} at Time of the first visible message. */
  show(at) {
    const text = dayName(at);
    if (this.#label.textContent !== text) this.#label.textContent = text;
    this.element.classList.add("shown");
    clearTimeout(this.#timer);
    this.#timer = window.setTimeout(() => this.element.classList.remove("shown"), SHOWN_MS);
  }
}

/**
 * Lets the picture at the end of a block of messages slide up to its beginning. A sticky element leaves its row as far as
 * its margin is negative.
 *
 * @param {Element | null | undefined} row Any row of the block.
 */
export function keepAvatarInView(row) {
  if (!row) return;
  let last = row;
  while (!last.matches(".last") && last.nextElementSibling) last = last.nextElementSibling;
  const picture = last.querySelector(".line > .avatar");
  if (!(picture instanceof HTMLElement)) return;
  let first = last;
  while (!first.matches(".first") && first.previousElementSibling) first = first.previousElementSibling;
  const topOf = (/** @type {Element} */ each) => (each.querySelector(".line") ?? each).getBoundingClientRect().top;
  picture.style.marginTop = `${Math.round(topOf(first) - topOf(last))}px`;
}
