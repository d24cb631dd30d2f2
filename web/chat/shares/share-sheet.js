// Sheet that chooses the conversation for the content of another app, or imports it as a chat.

import { onChangedRecipients, recipientItem, recipientsFor } from "../conversation/recipients.js";
import { t } from "../i18n/translation.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { closeSheet, moveInList, sheetBar } from "../ui/sheet.js";

/** Files that can be the export of a chat. Android gives WhatsApp's ZIP file a name without an ending. */
const EXPORT = /\.(zip|txt|json)$|^application\/(x-)?zip/i;

export class ShareSheet extends LiveElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ shared: import("./share-target.js").Shared }} */
  detail = /** @type {any} */ (undefined);
  #search = el("input", { type: "search", placeholder: t("Search"), "aria-label": t("Search"), autocomplete: "off" });
  #list = el("ul", { class: "list", "aria-label": t("Send to") });

  connectedCallback() {
    const { files } = this.detail.shared;
    const mayBeExport = files.some(({ name, type }) => EXPORT.test(name) || EXPORT.test(type));
    this.#search.addEventListener("input", () => this.#show());
    this.addEventListener("keydown", (event) =>
      moveInList(event, this.#search, [...this.#list.querySelectorAll("button")]),
    );
    this.replaceChildren(
      sheetBar(t("Send to")),
      el("label", { class: "search-field search-top" }, icon("search"), this.#search),
      el("div", { class: "sheet-body" }, mayBeExport && this.#importButton(), this.#list),
    );
    this.watch(
      this.chat.conversations,
      onChangedRecipients(this.chat, () => this.#show()),
    );
  }

  #importButton() {
    const onclick = () => this.#choose("open-sheet", { name: "import", files: this.detail.shared.files });
    return el(
      "button",
      { type: "button", class: "item", onclick },
      el("span", { class: "round-icon" }, icon("import")),
      el(
        "span",
        { class: "item-text" },
        el("b", { text: t("Import a chat") }),
        el("small", { text: t("From WhatsApp, Telegram, or an export") }),
      ),
    );
  }

  #show() {
    this.#list.replaceChildren(
      ...recipientsFor(this.chat, this.#search.value).map((recipient) => {
        const onclick = () => this.#choose("open-talk", { conv: recipient.conv, shared: this.detail.shared });
        return el(
          "li",
          {},
          el("button", { type: "button", class: "item", onclick }, ...recipientItem(this.chat, recipient)),
        );
      }),
    );
  }

  /** @param {string} event @param {object} detail */
  #choose(event, detail) {
    // A second click would add the content again.
    this.inert = true;
    closeSheet(this);
    emit(document.body, event, detail);
  }
}
customElements.define("share-sheet", ShareSheet);
