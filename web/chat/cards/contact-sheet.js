// Sheet that sends the contact cards of chosen people.

import { t } from "../i18n/translation.js";
import { contactText } from "../messages/card-text.js";
import { PeoplePicker } from "../people/people-picker.js";
import { el } from "../ui/element.js";
import { closeSheet, sheetBar } from "../ui/sheet.js";

export class ContactSheet extends HTMLElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ send: (body: string) => void }} */
  detail = /** @type {any} */ (undefined);

  connectedCallback() {
    const picker = Object.assign(new PeoplePicker(), { chat: this.chat, many: true });
    const send = el("button", { type: "button", class: "button primary wide", text: t("Send"), disabled: true });
    picker.addEventListener("choose", () => (send.disabled = !picker.chosen.size));
    send.addEventListener("click", () => {
      send.disabled = true;
      closeSheet(this);
      // The shown title can be a private nickname.
      for (const { user, name = "" } of picker.chosen.values()) this.detail.send(contactText({ user, name }));
    });
    this.replaceChildren(
      sheetBar(t("Send contacts")),
      el("div", { class: "sheet-body" }, picker),
      el("footer", { class: "sheet-foot" }, send),
    );
  }
}
customElements.define("contact-sheet", ContactSheet);
