// State of the connection, below the title of a header. It is empty while all is well.

import { t } from "../i18n/translation.js";
import { el, LiveElement } from "../ui/element.js";

/** Most interruptions are shorter, and nobody needs to know of them. */
export const PATIENCE_MS = 1_500;
/** Wait for the next attempt from which the device counts as offline. */
const OFFLINE_MS = 3_000;

export class LinkState extends LiveElement {
  /** The stored list of the first paint has none. @type {import("../../client/rookery.js").Chat | undefined} */
  chat;
  #timer = 0;

  connectedCallback() {
    const { chat } = this;
    if (!chat) return;
    this.role = "status";
    this.watch(chat.link, ({ state }) => {
      if (state !== "connecting") {
        clearTimeout(this.#timer);
        this.#timer = 0;
        this.className = "";
        this.replaceChildren();
      } else if (this.firstChild) this.#show();
      else this.#timer ||= window.setTimeout(() => this.#show(), PATIENCE_MS);
    });
  }

  #show() {
    const isOffline = !navigator.onLine || (this.chat?.link.value.retryAt ?? 0) - Date.now() > OFFLINE_MS;
    const text = isOffline ? t("No connection") : t("Connecting");
    if (text === this.textContent) return;
    const title = t("No connection. Messages will be sent when you are back online.");
    this.className = isOffline ? "interrupted lasting" : "interrupted";
    this.replaceChildren(el("span", { class: isOffline ? "offline" : "dots", text, title }));
  }
}
customElements.define("link-state", LinkState);
