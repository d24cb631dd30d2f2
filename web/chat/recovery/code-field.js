// Code field: the input for a recovery code, with a button that scans the printed card.

import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { isMissingModule, reasonOf } from "../ui/toast.js";
import { readCardText } from "./card-text.js";

export class CodeField {
  /** One line of a phone is too short for the whole code. @type {HTMLTextAreaElement} */
  #input = el("textarea", {
    autocorrect: "off",
    rows: 2,
    enterKeyHint: "go",
    name: "code",
    autocomplete: "off",
    autocapitalize: "characters",
    spellcheck: false,
    dir: "ltr",
    onkeydown: (/** @type {KeyboardEvent} */ event) => {
      if (event.key !== "Enter") return;
      event.preventDefault();
      // A disabled button ignores this while an attempt runs.
      /** @type {HTMLElement} */ (this.#input.form?.querySelector(".primary"))?.click();
    },
    // A camera app can copy the whole text of the card.
    onpaste: (/** @type {ClipboardEvent} */ event) => {
      if (this.#acceptCard(event.clipboardData?.getData("text") ?? "")) event.preventDefault();
    },
  });
  #viewfinder = el("div");
  #scanButton = el("button", { type: "button", class: "button", onclick: () => void this.#toggleScanner() });
  #error = el("p", { class: "error", role: "alert" });
  #scanned;

  /** @param {(user: string) => void} scanned Called when a card has filled the field. */
  constructor(scanned) {
    this.#scanned = scanned;
    this.#showScanner(undefined);
    this.element = el(
      "div",
      { class: "code-field" },
      el("label", { class: "field" }, el("span", { text: t("Recovery code") }), this.#input),
      this.#viewfinder,
      this.#error,
      this.#scanButton,
    );
  }

  get code() {
    return this.#input.value;
  }

  async #toggleScanner() {
    if (this.#viewfinder.firstChild) return this.#showScanner(undefined);
    try {
      const { QrScanner } = await import("../ui/qr-scanner.js");
      const scanner = new QrScanner();
      this.#showScanner(scanner);
      for await (const text of scanner.texts())
        if (!this.#acceptCard(text)) this.#error.textContent ||= t("This QR code is not a recovery code.");
    } catch (error) {
      this.#showScanner(undefined);
      this.#error.textContent = isMissingModule(error) ? t("The page was not loaded completely.") : reasonOf(error);
      this.#input.focus();
    }
  }

  /** Returns whether the text is that of a card. @param {string} text */
  #acceptCard(text) {
    const card = readCardText(text);
    if (!card) return false;
    this.#showScanner(undefined);
    this.#input.value = card.code;
    this.#scanned(card.user);
    return true;
  }

  /** @param {HTMLElement | undefined} scanner */
  #showScanner(scanner) {
    this.#error.textContent = "";
    this.#viewfinder.replaceChildren(...(scanner ? [scanner] : []));
    this.#scanButton.textContent = scanner ? t("Stop scanning") : t("Scan the printed code");
  }
}
