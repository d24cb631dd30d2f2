// Section of the conversation list for message requests. Few are shown at first, so that many cannot displace the chats.

import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { layerSwitch } from "../ui/layers.js";

/** Number of requests that are shown until the user asks for all. */
const FIRST = 3;

export class RequestSection {
  #isExpanded = false;
  #setLayer;
  #toggle = el("button", { type: "button" });
  #next = el("h2", { class: "heading", text: t("Recent") });
  /** Parent of the rows. */
  list = el("ul", { class: "talks" });
  element = el(
    "div",
    { class: "requests", hidden: true },
    el("div", { class: "heading" }, el("h2", { text: t("Message requests") }), this.#toggle),
    this.list,
    this.#next,
  );

  /** @param {() => void} refresh Shows the list again. */
  constructor(refresh) {
    const expand = (/** @type {boolean} */ isExpanded) => {
      this.#isExpanded = isExpanded;
      refresh();
    };
    this.#setLayer = layerSwitch({ isList: true, close: () => expand(false) });
    this.#toggle.addEventListener("click", () => expand(!this.#isExpanded));
  }

  /** Returns the requests that get a row. @template T @param {readonly T[]} requests */
  visible(requests) {
    return this.#isExpanded ? requests : requests.slice(0, FIRST);
  }

  /** @param {number} count Number of requests. @param {boolean} hasOthers Whether other conversations follow. */
  show(count, hasOthers) {
    this.#isExpanded &&= count > FIRST;
    this.#setLayer(this.#isExpanded);
    this.element.hidden = !count;
    this.#next.hidden = !hasOthers;
    this.#toggle.hidden = count <= FIRST;
    this.#toggle.ariaExpanded = String(this.#isExpanded);
    this.#toggle.textContent = this.#isExpanded ? t("Show fewer") : t("Show all {count, number}", { count });
  }
}
