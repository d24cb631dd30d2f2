// Sheet for a reset link that is opened while a user is signed in.

import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { sheetBar } from "../ui/sheet.js";
import { SignIn } from "./sign-in.js";

export class ResetSheet extends HTMLElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ link?: import("../ui/pending-link.js").PendingLink }} */
  detail = {};

  connectedCallback() {
    const signIn = Object.assign(new SignIn(), { chat: this.chat, link: this.detail.link });
    // The link can be that of another account.
    signIn.addEventListener("signed-in", () => location.reload());
    this.replaceChildren(sheetBar(t("Recover your account")), el("div", { class: "sheet-body" }, signIn));
  }
}
customElements.define("reset-sheet", ResetSheet);
