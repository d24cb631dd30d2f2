// Line above the conversations while the user must act to get a connection.

import { refusalText } from "../i18n/refusal-text.js";
import { t } from "../i18n/translation.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { PATIENCE_MS } from "./connection-state.js";

export class LinkLine extends LiveElement {
  /** Set before the element is connected. @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  connectedCallback() {
    this.role = "status";
    this.watch(this.chat.link, (link) => {
      clearTimeout(this.#timer);
      if (link.state === "elsewhere" || link.refusal?.code === "forbidden")
        this.#timer = setTimeout(() => this.#show(link), this.childElementCount ? 0 : PATIENCE_MS);
      else this.#timer = setTimeout(() => this.#hide(), link.state === "connecting" ? PATIENCE_MS : 0);
    });
  }

  /** @param {import("../../client/rookery.js").Link} link */
  #show({ state, refusal }) {
    const button = (/** @type {string} */ text, /** @type {() => void} */ run) =>
      el("button", { type: "button", text, onclick: run });
    this.replaceChildren(
      ...(refusal && state !== "elsewhere"
        ? this.#refused(refusal, button)
        : [
            el("span", { text: t("Rookery is open in another window.") }),
            button(t("Use it here"), () => this.chat.takeOver()),
          ]),
    );
    this.classList.add("shown");
  }

  /**
   * The cluster refuses this device: the user has too many of them, or the account is locked.
   *
   * @param {import("../../client/rookery.js").Refusal} refusal
   * @param {(text: string, run: () => void) => HTMLElement} button
   */
  #refused({ code, message }, button) {
    if (!/devices/.test(message)) return [el("span", { text: refusalText({ code }) ?? message })];
    return [
      el("span", { text: t("You are logged in on 8 other devices.") }),
      button(t("Log one out"), () => emit(this, "open-sheet", { name: "settings", page: "devices" })),
    ];
  }

  #hide() {
    this.classList.remove("shown");
    // The line moves out before its text goes away.
    this.#timer = setTimeout(() => this.replaceChildren(), 200);
  }
}
customElements.define("link-line", LinkLine);
