// Selection of several messages: a checkbox at each one, and a bar with the actions for all of them.

import { t } from "../i18n/translation.js";
import { isForwardable } from "../messages/kinds/table.js";
import { MessageSet } from "../messages/present-message.js";
import { el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { openLayer } from "../ui/layers.js";
import { refill } from "../ui/sheet-page.js";
import { toast } from "../ui/toast.js";
import { offerOf } from "./table.js";

/** @import { Message } from "../../client/rookery.js" */
/** @import { ActionName, Offer, Place } from "./table.js" */

/**
 * Part of a screen that can be selected: a row, an album, or one of its photos.
 *
 * @typedef {object} Item
 * @property {Element} element A tap on it changes the selection.
 * @property {Element} holder Parent of the checkbox.
 * @property {readonly Message[]} messages
 * @property {() => string} label
 */
/**
 * @typedef {object} Area
 * @property {HTMLElement} element
 * @property {() => Item[]} items Those that are drawn. An item inside another one comes after it.
 * @property {() => readonly Message[]} messages Loaded messages, oldest first.
 * @property {() => void} focus Called when the user ends the selection.
 */

const SELECTED_MAX = 100;
/** @type {readonly ActionName[]} */
const NAMES = ["copy", "save", "share", "forward", "deleteForMe", "erase"];

export class SelectionBar extends LiveElement {
  #area;
  /** @type {Place} */
  #place;
  #selected;
  #end = new AbortController();
  /** Items come and go while the user scrolls, and replace their content. */
  #observer = new MutationObserver(() => this.#markItems());
  #count = el("b", { role: "status" });
  #buttons = el("div", { class: "selection-actions" });

  /** @param {Area} area @param {Place} place @param {readonly Message[]} messages Selected at first. */
  constructor(area, { chat, talk, me, nameOf, request }, messages) {
    super();
    this.#area = area;
    this.#place = { chat, talk, me, nameOf, request, done: () => this.#close() };
    this.#selected = new MessageSet(talk, () => this.#show());
    for (const message of messages) this.#selected.add(message);
  }

  connectedCallback() {
    const { element } = this.#area;
    const label = t("Cancel");
    const cancel = el(
      "button",
      { type: "button", class: "icon-button", title: label, "aria-label": label, onclick: () => this.#close() },
      icon("close"),
    );
    this.replaceChildren(cancel, this.#count, this.#buttons);
    const options = { capture: true, signal: this.#end.signal };
    for (const name of ["click", "keydown"]) element.addEventListener(name, (event) => this.#choose(event), options);
    for (const name of ["pointerdown", "contextmenu", "dblclick"])
      element.addEventListener(name, (event) => event.stopPropagation(), options);
    this.onDisconnect(openLayer({ element: this, close: () => this.#close() }));
    element.classList.add("selecting");
    this.#observer.observe(element, { childList: true, subtree: true });
    this.#show();
    /** @type {HTMLElement | null} */ (element.querySelector(".pick:checked"))?.focus({ preventScroll: true });
  }

  /** @override */
  disconnectedCallback() {
    super.disconnectedCallback();
    const { element } = this.#area;
    this.#end.abort();
    this.#observer.disconnect();
    this.#selected.clear();
    element.classList.remove("selecting");
    this.#removeBoxes();
  }

  /** Selected messages, oldest first. */
  get #messages() {
    const places = new Map(this.#area.messages().map(({ mid }, index) => [mid, index]));
    return this.#selected.messages.sort((a, b) => (places.get(a.mid) ?? -1) - (places.get(b.mid) ?? -1));
  }

  /** Items with the messages that can be selected. */
  get #items() {
    return this.#area
      .items()
      .map((item) => ({
        ...item,
        messages: item.messages.filter(({ mid, erased, change }) => mid && !erased && !change),
      }))
      .filter(({ messages }) => messages.length);
  }

  #close() {
    if (!this.isConnected) return;
    this.remove();
    this.#area.focus();
  }

  /** @param {Event} event */
  #choose(event) {
    const target = /** @type {Element} */ (event.target);
    const item = this.#items.findLast(({ element }) => element.contains(target));
    if (event instanceof KeyboardEvent && (target !== item?.element || ![" ", "Enter"].includes(event.key))) return;
    event.stopPropagation();
    // A cancelled click would restore the old state of its checkbox.
    if (!target.matches(".pick")) event.preventDefault();
    const selected = this.#selected;
    const missing = item?.messages.filter((message) => !selected.has(message)) ?? [];
    if (!missing.length) item?.messages.forEach((message) => selected.delete(message));
    else if (selected.size + missing.length <= SELECTED_MAX) missing.forEach((message) => selected.add(message));
    else toast(t("{count, plural, other {You can select up to # messages.}}", { count: SELECTED_MAX }));
    this.#show();
  }

  #show() {
    const count = t("{count, plural, other {# selected}}", { count: this.#selected.size });
    if (this.#count.textContent !== count) this.#count.textContent = count;
    const messages = this.#messages;
    const buttons = NAMES.flatMap((name) => this.#offerOf(name, messages) ?? []).map((offer) => this.#buttonOf(offer));
    // A new button would lose a tap that has begun.
    if (buttons.map(({ textContent }) => textContent).join("") !== this.#buttons.textContent)
      refill(this.#buttons, ...buttons);
    this.#markItems();
  }

  /** @param {ActionName} name @param {readonly Message[]} messages @returns {Offer | undefined} */
  #offerOf(name, messages) {
    if (name !== "forward" || this.#place.request || messages.every(isForwardable))
      return offerOf(name, messages, this.#place);
    const run = () => toast(t("Polls, calls and payment requests cannot be forwarded."));
    return { name, icon: "share", label: t("Forward"), run };
  }

  /** @param {Offer} offer */
  #buttonOf({ name, label, icon: image, danger }) {
    const onclick = () => this.#offerOf(name, this.#messages)?.run();
    return el(
      "button",
      { type: "button", class: danger ? "danger" : undefined, "data-for": name, onclick },
      icon(image),
      el("span", { text: label }),
    );
  }

  #markItems() {
    const items = this.#items;
    // The last picture of an album keeps its element, but is no item.
    this.#removeBoxes(new Set(items.map(({ holder }) => holder)));
    for (const { holder, messages, label } of items) {
      const box = /** @type {HTMLInputElement} */ (
        holder.querySelector(":scope > .pick") ?? holder.appendChild(el("input", { type: "checkbox", class: "pick" }))
      );
      const name = label();
      if (box.ariaLabel !== name) box.ariaLabel = name;
      const count = messages.filter((message) => this.#selected.has(message)).length;
      box.checked = count === messages.length;
      box.indeterminate = count > 0 && !box.checked;
      holder.classList.toggle("selected", box.checked);
    }
  }

  /** @param {Set<Element | null>} [kept] Holders whose checkboxes stay. */
  #removeBoxes(kept) {
    for (const box of this.#area.element.querySelectorAll(".pick")) {
      if (kept?.has(box.parentElement)) continue;
      box.parentElement?.classList.remove("selected");
      box.remove();
    }
  }
}
customElements.define("selection-bar", SelectionBar);
