// A line above the conversations about a step in the user's account that another device or the operator has taken.

import { encryption } from "../encryption/encryption.js";
import { t } from "../i18n/translation.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { dismissNotice, noticeChanges, noticeOf } from "../notifications/account-notice.js";
import { hasStartedOver } from "./theft-progress.js";

/** @type {Record<string, string | undefined>} */
const TEXTS = {
  deleted: t("Somebody had deleted your account. Logging in has restored it."),
  passkey_removed: t("A passkey was removed from your account."),
  secured: t("The thief is locked out. Continue with step 2."),
};

export class AccountLine extends LiveElement {
  /** Set before the element is connected. @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** Time of the lock-out after which the user still has to start over. */
  #unfinishedAt = 0;

  connectedCallback() {
    this.role = "status";
    const update = () => {
      this.#show();
      this.#checkTheft().catch((error) => console.warn("cannot check the steps after a theft:", error));
    };
    this.watch(noticeChanges, update);
    this.watch(this.chat.me, update);
    this.watch(encryption, (running) => {
      if (!running) return;
      this.watch(running.device, update);
      this.watch(running.spares, update);
      this.watch(running.keysSince, update);
    });
  }

  /** Each new device gets the notice of a lock-out, even long after the user has finished the steps. */
  async #checkTheft() {
    const user = this.chat.me.value?.user ?? "";
    const { step, at } = noticeOf(user);
    const running = encryption.value;
    if (step !== "secured" || !running || running.device.value.state === "starting") return;
    const isDone = await hasStartedOver(this.chat, running, at);
    if (noticeOf(user).at !== at || this.chat.me.value?.user !== user) return;
    if (isDone) return dismissNotice(user);
    this.#unfinishedAt = at;
    this.#show();
  }

  #show() {
    const user = this.chat.me.value?.user ?? "";
    const { step = "", at } = noticeOf(user);
    const isDue = step !== "secured" || at === this.#unfinishedAt;
    const text = isDue && Object.hasOwn(TEXTS, step) ? TEXTS[step] : undefined;
    this.classList.toggle("shown", !!text);
    if (!text) return this.replaceChildren();
    if (this.firstChild?.textContent === text) return;
    const open = () => {
      emit(this, "open-sheet", { name: "settings", page: step === "secured" ? "theft" : "devices" });
      dismissNotice(user);
    };
    this.replaceChildren(el("span", { text }), el("button", { type: "button", text: t("Details"), onclick: open }));
  }
}
customElements.define("account-line", AccountLine);
