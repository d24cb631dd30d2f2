// The state of the connection as a quiet line above the conversations. It is hidden while all is well.

import { refusalText } from "../i18n/refusal-text.js";
import { t } from "../i18n/translation.js";
import { el, emit, LiveElement } from "../ui/element.js";

/** Most interruptions are shorter, and nobody needs to know of them. */
const PATIENCE_MS = 1_500;

export class LinkLine extends LiveElement {
  /** Set before the element is connected. @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  connectedCallback() {
    this.role = "status";
    this.watch(this.chat.link, (link) => {
      clearTimeout(this.#timer);
      if (link.state === "live" || link.state === "catching-up") this.#show(undefined);
      else this.#timer = setTimeout(() => this.#show(link), this.childElementCount ? 0 : PATIENCE_MS);
    });
  }

  /** @param {import("../../client/rookery.js").Link | undefined} link */
  #show(link) {
    const { chat } = this;
    if (!link || link.state === "signed-out" || link.state === "closed") {
      if (this.childElementCount) this.replaceChildren(el("span", { text: t("Connected") }));
      this.#timer = setTimeout(() => this.#hide(), 800);
      return;
    }
    const button = (/** @type {string} */ text, /** @type {() => void} */ run) =>
      el("button", { type: "button", text, onclick: run });
    const isLater = link.retryAt && link.retryAt - Date.now() > 3_000;
    this.replaceChildren(
      ...(link.state === "elsewhere"
        ? [
            el("span", { text: t("Rookery is open in another window.") }),
            button(t("Use it here"), () => chat.takeOver()),
          ]
        : link.refusal?.code === "forbidden"
          ? this.#refused(link.refusal, button)
          : navigator.onLine && !isLater
            ? [el("span", { class: "dots", text: t("Connecting") })]
            : [
                el("span", { text: t("No connection. Messages will be sent when you are back online.") }),
                button(t("Try now"), () => chat.reconnect()),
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
      el("span", { text: t("You are signed in on 8 other devices.") }),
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
