// Sheet that chooses the conversation for the content of another app, or imports it as a chat.

import { onChangedRecipients, recipientItem, recipientsFor } from "../conversation/recipients.js";
import { t } from "../i18n/translation.js";
import { chooseFiles } from "../media/file-input.js";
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
  #action = el("div", {});
  #list = el("ul", { class: "list", "aria-label": t("Send to") });

  connectedCallback() {
    this.#search.addEventListener("input", () => this.#show());
    this.addEventListener("keydown", (event) =>
      moveInList(event, this.#search, [...this.#list.querySelectorAll("button")]),
    );
    this.replaceChildren(
      sheetBar(t("Send to")),
      el("label", { class: "search-field search-top" }, icon("search"), this.#search),
      el("div", { class: "sheet-body" }, this.#action, this.#list),
    );
    this.#showAction();
    this.watch(
      this.chat.conversations,
      onChangedRecipients(this.chat, () => this.#show()),
    );
  }

  /** Offers the import of a chat, or the files that a share can have lost on its way. */
  #showAction() {
    const { shared } = this.detail;
    const add = (/** @type {File[]} */ files) => {
      shared.files = files;
      this.#showAction();
    };
    const mayBeExport = shared.files.some(({ name, type }) => EXPORT.test(name) || EXPORT.test(type));
    this.#action.replaceChildren();
    if (mayBeExport) {
      const onclick = () => this.#choose("open-sheet", { name: "import", files: shared.files });
      this.#action.append(actionRow("import", t("Import a chat"), t("From WhatsApp, Telegram, or an export"), onclick));
    } else if (!shared.files.length) {
      const text = t("If the other app has not passed its files on, choose them here.");
      this.#action.append(actionRow("photo", t("Choose files"), text, () => chooseFiles("file", add)));
    }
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

/** @param {Parameters<typeof icon>[0]} name @param {string} title @param {string} text @param {() => void} onclick */
function actionRow(name, title, text, onclick) {
  return el(
    "button",
    { type: "button", class: "item", onclick },
    el("span", { class: "round-icon" }, icon(name)),
    el("span", { class: "item-text wrap" }, el("b", { text: title }), el("small", { text })),
  );
}
