// Position among the found messages, with buttons for the previous and the next one.

import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";

export class HitStepper {
  /** Buttons of the hits, each with `data-for`. @type {HTMLElement[]} */
  #rows = [];
  /** `data-for` of the hit that the conversation shows. @type {string | undefined} */
  #current;
  #position = el("span", { "aria-live": "polite" });
  element = el(
    "div",
    { class: "hit-stepper", hidden: true },
    this.#position,
    this.#button("up", t("Previous result"), -1),
    this.#button("down", t("Next result"), 1),
  );

  /** @param {HTMLElement[]} rows */
  show(rows) {
    this.#rows = rows;
    const index = this.#index;
    const total = rows.length;
    if (index < 0) this.#current = undefined;
    rows.forEach((row, each) => (row.ariaCurrent = each === index ? "true" : null));
    this.element.hidden = !total;
    this.#position.textContent =
      index < 0
        ? t("{total, plural, one {# result} other {# results}}", { total })
        : t("{place, number} of {total, number}", { place: index + 1, total });
  }

  /** @param {string | undefined} key */
  select(key) {
    this.#current = key;
    this.show(this.#rows);
  }

  /** Opens a neighbour of the current hit. The first one follows the last. @param {1 | -1} by */
  step(by) {
    const row = this.#rows.at(Math.max(-1, this.#index + by) % this.#rows.length);
    row?.scrollIntoView({ block: "nearest" });
    row?.click();
  }

  get #index() {
    return this.#rows.findIndex((row) => row.dataset.for === this.#current);
  }

  /** @param {string} image @param {string} label @param {1 | -1} by */
  #button(image, label, by) {
    const onclick = () => this.step(by);
    return el(
      "button",
      { type: "button", class: "icon-button", title: label, "aria-label": label, onclick },
      icon(image),
    );
  }
}
