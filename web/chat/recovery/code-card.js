// Code card: a new recovery code with its QR code, to print or to copy. It is shown once.

import { digitBlocks } from "../encryption/device-approval.js";
import { t } from "../i18n/translation.js";
import { beginBusy } from "../ui/busy-tabs.js";
import { fullDate } from "../ui/dates.js";
import { bdi, el } from "../ui/element.js";
import { qrPicture } from "../ui/qr-code.js";
import { copy } from "../ui/toast.js";
import { cardText } from "./card-text.js";

export class CodeCard extends HTMLElement {
  /** All three are set before the element is connected. */
  user = "";
  code = "";
  saved = () => {};
  /** Copy outside of the dialog: the only part of the page that is printed. */
  #printout = el("div", { class: "printout" });
  #endBusy = () => {};

  connectedCallback() {
    this.#endBusy = beginBusy();
    this.className = "inset";
    const heading = el("h3", { tabIndex: -1, text: t("Save your recovery code") });
    this.replaceChildren(
      heading,
      el("p", { text: t("Print it or write it down, and keep it away from this device. You see it only once.") }),
      this.#card(),
      el(
        "div",
        { class: "pair" },
        el("button", { type: "button", class: "button", text: t("Print"), onclick: () => print() }),
        el("button", { type: "button", class: "button", text: t("Copy"), onclick: () => void copy(this.code) }),
      ),
      el("button", { type: "button", class: "button primary", text: t("I have saved it"), onclick: this.saved }),
    );
    heading.focus();
    this.#printout.replaceChildren(
      el("h1", { text: t("Your recovery code for Rookery") }),
      this.#card(),
      el("p", {
        text: t(
          "On a new device, open the address above, and choose “I have a recovery code”. Or log in as usual, and enter the code then.",
        ),
      }),
      el("p", { text: t("Added on {date}", { date: fullDate(Date.now()) }) }),
    );
    document.body.append(this.#printout);
    document.documentElement.classList.add("with-printout");
  }

  disconnectedCallback() {
    this.#endBusy();
    this.#printout.remove();
    document.documentElement.classList.toggle("with-printout", !!document.querySelector("body > .printout"));
  }

  #card() {
    const { user, code } = this;
    return el(
      "div",
      { class: "paper" },
      qrPicture(cardText(user, code), t("QR code of the recovery code")),
      digitBlocks(code, t("Recovery code")),
      el("p", {}, bdi(`@${user}`), " · ", bdi(location.origin)),
      el("b", { text: t("Anybody with this code can read your chats and write in your name.") }),
    );
  }
}
customElements.define("code-card", CodeCard);
