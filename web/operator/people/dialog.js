// Dialog: a modal window whose buttons call the admin API, and which shows their refusals.

import { reason } from "../admin-api.js";
import { el } from "../element.js";

/** @param {string} text @param {(event: MouseEvent) => unknown} onclick @param {Record<string, string>} [attributes] */
export const button = (text, onclick, attributes) => el("button", { type: "button", text, onclick, ...attributes });

/** @param {(Node | string)[]} buttons */
export const buttonRow = (...buttons) => el("div", { class: "buttons" }, ...buttons);

export class Dialog {
  #element = el("dialog");
  #title = el("h2", { tabindex: -1 });
  #error = el("p", { class: "error", role: "alert" });

  /** Opens an empty dialog. */
  constructor() {
    this.#element.addEventListener("close", () => this.#element.remove());
    // A running action cannot be cancelled, and its result must be seen: a new link is shown only once.
    const holdWhileBusy = (/** @type {Event} */ event) => {
      if (!this.#element.ariaBusy) return;
      event.preventDefault();
      event.stopPropagation();
    };
    for (const name of ["cancel", "click"]) this.#element.addEventListener(name, holdWhileBusy, { capture: true });
    document.body.append(this.#element);
    this.#element.showModal();
  }

  close = () => this.#element.close();

  /** Replaces the content. @param {string} title @param {(Node | string)[]} content */
  show(title, ...content) {
    this.#element.ariaLabel = this.#title.textContent = title;
    this.#error.textContent = "";
    const close = button("×", this.close, { class: "close", "aria-label": "Close" });
    this.#element.replaceChildren(this.#title, close, this.#error, ...content);
    this.#title.focus();
  }

  /**
   * Asks before an action.
   *
   * @param {object} question
   * @param {string} question.title
   * @param {string[]} question.texts Consequences of the action.
   * @param {string} question.label Text of its button.
   * @param {boolean} [question.isHarmless]
   * @param {() => Promise<void>} question.action
   * @param {() => void} question.cancel
   */
  confirm({ title, texts, label, isHarmless, action, cancel }) {
    // The second half of a double click on the previous view is no agreement.
    const agree = button(label, ({ detail }) => detail < 2 && this.run(action), {
      class: isHarmless ? "primary" : "danger",
    });
    this.show(title, ...texts.map((text) => el("p", { text })), buttonRow(button("Cancel", cancel), agree));
  }

  /** Runs one action at a time, so that a double click creates one link. @param {() => Promise<void>} action */
  async run(action) {
    if (this.#element.ariaBusy) return;
    this.#element.ariaBusy = "true";
    this.#error.textContent = "";
    try {
      await action();
    } catch (error) {
      this.#error.textContent = reason(error);
      this.#error.scrollIntoView({ block: "nearest" });
    } finally {
      this.#element.ariaBusy = null;
    }
  }
}
