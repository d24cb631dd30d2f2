// A line above the conversations about a step in the user's account that another device or the operator has taken.

import { t } from "../i18n/translation.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { dismissNotice, noticeChanges, noticeOf } from "../notifications/account-notice.js";

/** @type {Record<string, string | undefined>} */
const TEXTS = {
  deleted: t("Somebody had deleted your account. Logging in has restored it."),
  passkey_removed: t("A passkey was removed from your account."),
  secured: t("The thief is locked out. Continue with step 2."),
};

export class AccountLine extends LiveElement {
  /** Set before the element is connected. @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);

  connectedCallback() {
    this.role = "status";
    this.watch(noticeChanges, () => this.#show());
    this.watch(this.chat.me, () => this.#show());
  }

  #show() {
    const user = this.chat.me.value?.user ?? "";
    const { step = "" } = noticeOf(user);
    const text = Object.hasOwn(TEXTS, step) ? TEXTS[step] : undefined;
    this.classList.toggle("shown", !!text);
    if (!text) return this.replaceChildren();
    const open = () => {
      emit(this, "open-sheet", { name: "settings", page: step === "secured" ? "theft" : "devices" });
      dismissNotice(user);
    };
    this.replaceChildren(el("span", { text }), el("button", { type: "button", text: t("Details"), onclick: open }));
  }
}
customElements.define("account-line", AccountLine);
