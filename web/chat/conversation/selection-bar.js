// Selection of several messages: a checkbox in each row, and a bar with actions in the place of the input.

import { t } from "../i18n/translation.js";
import { confirmDeleteMessages } from "../messages/deletion.js";
import { asWritten } from "../messages/imported-messages.js";
import { MessageRow } from "../messages/message-row.js";
import { preview } from "../messages/kinds/table.js";
import { writtenText } from "../messages/message-text.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { openLayer } from "../ui/layers.js";
import { copy, toast } from "../ui/toast.js";
import { isForwardable } from "./forwarded-messages.js";

/** @import { Context } from "../messages/message-row.js" */

const SELECTED_MAX = 100;

export class SelectionBar extends LiveElement {
  #context;
  /** Parent of the rows. */
  #list;
  /** Keys of the selected messages. */
  #keys;
  #end = new AbortController();
  /** Rows come and go while the user scrolls, and replace their content. */
  #observer = new MutationObserver(() => this.#markRows());
  #count = el("b", { role: "status" });
  #copy = tool("copy", t("Copy"), () => this.#copyTexts());
  #delete = tool("trash", t("Delete for me"), async () => {
    if (await confirmDeleteMessages(this.#context.talk, this.#messages)) this.#close();
  });
  #forward = tool("share", t("Forward"), () => {
    const messages = this.#messages;
    if (messages.every(isForwardable))
      emit(this, "open-sheet", { name: "forward", messages, done: () => this.#close() });
    else toast(t("Polls, calls and payment requests cannot be forwarded."));
  });

  /** @param {MessageRow} row First selected row. @param {Context} context */
  constructor(row, context) {
    super();
    this.#context = context;
    this.#list = /** @type {HTMLElement} */ (row.parentElement);
    this.#keys = new Set(keysOf(row));
  }

  connectedCallback() {
    const cancel = tool("close", t("Cancel"), () => this.#close());
    this.#forward.hidden = !!this.#context.request;
    this.replaceChildren(cancel, this.#count, this.#copy, this.#delete, this.#forward);
    const options = { capture: true, signal: this.#end.signal };
    for (const name of ["click", "keydown"]) this.#list.addEventListener(name, (event) => this.#choose(event), options);
    for (const name of ["pointerdown", "contextmenu", "dblclick"])
      this.#list.addEventListener(name, (event) => event.stopPropagation(), options);
    this.onDisconnect(openLayer({ element: this, close: () => this.#close() }));
    this.#list.classList.add("selecting");
    this.#observer.observe(this.#list, { childList: true, subtree: true });
    this.watch(this.#context.talk.messages, () => this.#show());
    /** @type {HTMLElement | null} */ (this.#list.querySelector(".pick:checked"))?.focus({ preventScroll: true });
  }

  /** @override */
  disconnectedCallback() {
    super.disconnectedCallback();
    this.#end.abort();
    this.#observer.disconnect();
    this.#list.classList.remove("selecting");
    for (const box of this.#list.querySelectorAll(".pick")) box.remove();
  }

  /** Selected messages in their order and present form. */
  get #messages() {
    return this.#context.talk.messages.value.filter(({ key, erased }) => this.#keys.has(key) && !erased).map(asWritten);
  }

  #close() {
    this.remove();
    /** @type {HTMLElement | null} */ (this.#list.closest(".scroll"))?.focus({ preventScroll: true });
  }

  /** @param {Event} event */
  #choose(event) {
    const target = /** @type {Element} */ (event.target);
    const row = target.closest("message-row");
    if (!(row instanceof MessageRow)) return;
    if (event instanceof KeyboardEvent && (target !== row || ![" ", "Enter"].includes(event.key))) return;
    event.stopPropagation();
    // A cancelled click would restore the old state of its checkbox.
    if (!target.matches(".pick")) event.preventDefault();
    const keys = row.querySelector(".pick") ? keysOf(row) : [];
    if (keys.some((key) => this.#keys.has(key))) keys.forEach((key) => this.#keys.delete(key));
    else if (this.#keys.size + keys.length <= SELECTED_MAX) keys.forEach((key) => this.#keys.add(key));
    else toast(t("{count, plural, other {You can select up to # messages.}}", { count: SELECTED_MAX }));
    this.#show();
  }

  #show() {
    const messages = this.#messages;
    this.#keys = new Set(messages.map(({ key }) => key));
    const count = t("{count, plural, other {# selected}}", { count: messages.length });
    if (this.#count.textContent !== count) this.#count.textContent = count;
    this.#copy.disabled = !messages.some((message) => writtenText(message));
    this.#delete.disabled = this.#forward.disabled = !messages.length;
    this.#markRows();
  }

  #markRows() {
    const { nameOf, me } = this.#context;
    for (const line of this.#list.querySelectorAll("message-row > .line")) {
      const row = /** @type {MessageRow} */ (line.parentElement);
      const keys = keysOf(row);
      if (!keys.length) continue;
      const box = /** @type {HTMLInputElement} */ (
        line.querySelector(".pick") ??
          line.appendChild(
            el("input", { type: "checkbox", class: "pick", "aria-label": preview(row.message, nameOf, me) }),
          )
      );
      box.checked = keys.some((key) => this.#keys.has(key));
    }
  }

  #copyTexts() {
    const written = this.#messages.filter((message) => writtenText(message));
    const hasOneAuthor = written.every(({ from }) => from === written[0].from);
    const lines = written.map((message) => {
      const text = writtenText(message);
      return hasOneAuthor ? text : t("{name}: {text}", { name: this.#context.nameOf(message.from), text });
    });
    void copy(lines.join("\n"));
    this.#close();
  }
}
customElements.define("selection-bar", SelectionBar);

/** Returns the keys of the messages of a row that can be selected. @param {MessageRow} row */
const keysOf = ({ album }) => album.filter(({ mid, erased }) => mid && !erased).map(({ key }) => key);

/** @param {string} name @param {string} label @param {() => void} onclick */
const tool = (name, label, onclick) =>
  el("button", { type: "button", class: "icon-button", title: label, "aria-label": label, onclick }, icon(name));
