// A line above the conversations while the browser cannot store messages, or may delete them. Also asks the browser to keep them.

import { t } from "../i18n/translation.js";
import { isPublicAccount } from "../demo/demo.js";
import { el, LiveElement } from "../ui/element.js";
import { isInstalled, isIos } from "../ui/platform.js";
import { reloadAfterLostStorage } from "./storage-reload.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */

/** Set when the user has read the advice to install the app. */
const ADVISED = "install-advised";

/** @type {Partial<Record<Chat["storage"]["value"], string>>} */
const FAILURES = {
  full: t("The storage is full. Free some space on this device: your messages wait until then."),
  failing: t("The browser cannot store messages. They wait until it can. Restarting the browser may help."),
};

export class StorageLine extends LiveElement {
  /** Set before the element is connected. @type {Chat} */
  chat = /** @type {any} */ (undefined);
  #advice = "";

  connectedCallback() {
    const { chat } = this;
    this.role = "status";
    this.watch(chat.storage, () => this.#show());
    this.onDisconnect(reloadAfterLostStorage(/** @type {Client} */ (chat)));
    this.listen(window, "beforeunload", (event) => {
      const { data } = /** @type {Client} */ (chat);
      if (chat.storage.value !== "ok" && (data.hasUnsaved || data.isUploading)) event.preventDefault();
    });
    this.listen(window, "appinstalled", () => void this.#persist());
    if (!isPublicAccount(chat.me.value?.user ?? "")) void this.#persist();
  }

  async #persist() {
    // A browser that cannot answer promises nothing.
    const isKept = await navigator.storage?.persist?.().catch(() => false);
    this.#advice = localStorage.getItem(ADVISED) ? "" : adviceFor(!!isKept);
    this.#show();
  }

  #show() {
    const failure = FAILURES[this.chat.storage.value];
    const text = failure ?? this.#advice;
    this.classList.toggle("shown", !!text);
    this.classList.toggle("advice", !failure);
    this.replaceChildren(...(text ? [el("span", { text })] : []));
    const reload = () => location.reload();
    if (failure === FAILURES.failing) this.append(el("button", { type: "button", text: t("Reload"), onclick: reload }));
    if (failure || !text) return;
    this.append(
      el("button", {
        type: "button",
        text: t("Got it"),
        onclick: () => {
          this.#advice = "";
          this.#show();
          localStorage.setItem(ADVISED, "yes");
        },
      }),
    );
  }
}
customElements.define("storage-line", StorageLine);

/** Returns the way to keep the messages in this browser. Empty if there is nothing to do. @param {boolean} isKept */
function adviceFor(isKept) {
  if (isInstalled()) return "";
  // All browsers on iOS delete the data of unused pages.
  if (isIos()) {
    return t(
      "This browser may delete your chats after a week without a visit. Install Rookery: tap Share, then Add to Home Screen.",
    );
  }
  if (isKept) return "";
  return /Firefox/.test(navigator.userAgent)
    ? t("This browser may delete your chats. To keep them, allow persistent storage for this page.")
    : t("This browser may delete your chats. To keep them, install Rookery from the browser’s menu.");
}
