// Bar with one pinned message, above the conversation. A click goes to this message, and shows the next one.

import { t, tNodes } from "../i18n/translation.js";
import { previewNodes } from "../messages/message-nodes.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { fullName } from "../ui/names.js";

/** @import { Chat, Pin, Talk } from "../../client/rookery.js" */

export class PinBar extends LiveElement {
  #chat;
  #talk;
  /** @type {readonly Pin[]} */
  #pins = [];
  #index = 0;
  #button = el("button", { type: "button", class: "item", onclick: () => this.#go() });

  /** @param {Chat} chat @param {Talk} talk */
  constructor(chat, talk) {
    super();
    this.#chat = chat;
    this.#talk = talk;
  }

  connectedCallback() {
    this.replaceChildren(this.#button);
    this.watch(this.#talk.pins, (pins) => {
      if (pins[0]?.message.mid !== this.#pins[0]?.message.mid || this.#index >= pins.length) this.#index = 0;
      this.#pins = pins;
      this.#show();
    });
    // Names arrive later.
    this.watch(this.#chat.conversations, () => this.#show());
  }

  #show() {
    const total = this.#pins.length;
    this.hidden = !total;
    if (!total) return this.#button.replaceChildren();
    const { message, by } = this.#pins[this.#index];
    const me = this.#chat.me.value?.user ?? "";
    const nameOf = (/** @type {string} */ user) => fullName(this.#chat, user);
    const title = by === me ? [t("Pinned by you")] : tNodes("Pinned by {name}", { name: bdi(nameOf(by)) });
    const text = el("small", { dir: "auto" }, ...previewNodes(message, nameOf, me));
    const place = total > 1 ? t("{place, number} of {total, number}", { place: this.#index + 1, total }) : "";
    const nodes = [el("span", { class: "item-text" }, el("b", {}, ...title), text), el("small", { text: place })];
    if (nodes.map((node) => node.textContent).join("") !== this.#button.textContent)
      this.#button.replaceChildren(icon("pin"), ...nodes);
  }

  #go() {
    const { conv, mid } = this.#pins[this.#index].message;
    emit(this, "open-talk", { conv, mid });
    this.#index = (this.#index + 1) % this.#pins.length;
    this.#show();
  }
}
customElements.define("pin-bar", PinBar);
