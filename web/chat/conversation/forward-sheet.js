// Sheet that sends copies of messages to the chosen conversations.

import { listNodes, t, tNodes } from "../i18n/translation.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { closeSheet, moveInList, sheetBar } from "../ui/sheet.js";
import { toast } from "../ui/toast.js";
import { forwardMessages, isForwardable } from "./forwarded-messages.js";
import { onChangedRecipients, recipientItem, recipientsFor } from "./recipients.js";

/** @typedef {import("../../client/rookery.js").Conv} Conv */

/** Maximum number of conversations that get the messages at once. */
const CHOSEN_MAX = 10;

export class ForwardSheet extends LiveElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ messages: readonly import("../../client/rookery.js").Message[], done?: () => void }} */
  detail = /** @type {any} */ (undefined);
  #search = el("input", {
    type: "search",
    placeholder: t("Search"),
    "aria-label": t("Search"),
    autocomplete: "off",
    autofocus: matchMedia("(hover: hover)").matches,
  });
  #list = el("ul", { class: "list", "aria-label": t("Forward to") });
  /** Titles of the chosen conversations. @type {Map<Conv, string>} */
  #chosen = new Map();
  #names = el("p", { class: "note", role: "status" });
  #button = el("button", {
    type: "button",
    class: "button primary wide",
    text: t("Send"),
    disabled: true,
    onclick: () => void this.#send(),
  });

  connectedCallback() {
    this.#search.addEventListener("input", () => this.#show());
    this.addEventListener("keydown", (event) =>
      moveInList(event, this.#search, [...this.#list.querySelectorAll("input")]),
    );
    this.replaceChildren(
      sheetBar(t("Forward to")),
      el("label", { class: "search-field search-top" }, icon("search"), this.#search),
      el("div", { class: "sheet-body" }, this.#list),
      el("div", { class: "sheet-foot" }, this.#names, this.#button),
    );
    this.watch(
      this.chat.conversations,
      onChangedRecipients(this.chat, () => this.#show()),
    );
  }

  #show() {
    this.#list.replaceChildren(
      ...recipientsFor(this.chat, this.#search.value).map((recipient) => {
        const box = el("input", { type: "checkbox", class: "pick", checked: this.#chosen.has(recipient.conv) });
        box.addEventListener("change", () => this.#toggle(recipient, box));
        return el("li", {}, el("label", { class: "item" }, ...recipientItem(this.chat, recipient), box));
      }),
    );
  }

  /** @param {import("./recipients.js").Recipient} recipient @param {HTMLInputElement} box */
  #toggle({ conv, title }, box) {
    if (!box.checked) this.#chosen.delete(conv);
    else if (this.#chosen.size < CHOSEN_MAX) this.#chosen.set(conv, title);
    else toast(t("{count, plural, other {You can forward to up to # chats at once.}}", { count: CHOSEN_MAX }));
    box.checked = this.#chosen.has(conv);
    this.#names.replaceChildren(...listNodes([...this.#chosen.values()].map(bdi), "unit"));
    this.#button.disabled = !this.#chosen.size;
  }

  #send() {
    const convs = [...this.#chosen.keys()];
    const [[conv, title]] = this.#chosen;
    // A second click would send all messages again.
    this.inert = true;
    closeSheet(this);
    // A message can be edited, deleted or disappear while the user chooses.
    const keys = new Set(this.detail.messages.map(({ key }) => key));
    const source = this.chat.talk(this.detail.messages[0].conv).messages.value;
    const messages = source.filter((message) => keys.has(message.key) && message.mid && isForwardable(message));
    if (!messages.length) return toast(t("This message is not available."));
    forwardMessages(this.chat, messages, convs);
    this.detail.done?.();
    if (convs.length > 1) return toast(t("{count, plural, other {Forwarded to # chats}}", { count: convs.length }));
    toast(tNodes("Forwarded to {name}", { name: bdi(title) }), {
      label: t("Open"),
      run: () => emit(document.body, "open-talk", { conv }),
    });
  }
}
customElements.define("forward-sheet", ForwardSheet);
