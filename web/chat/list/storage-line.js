// A line above the conversations while the browser cannot store messages, is short of space, or may delete them.
// Also asks the browser to keep them.

import { t } from "../i18n/translation.js";
import { isPublicAccount } from "../demo/demo.js";
import { deviceFiles, freeSpace } from "../media/file-space.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { isInstalled, isIos } from "../ui/platform.js";
import { reloadAfterLostStorage } from "./storage-reload.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */

/** Set when the user has read the advice to install the app. */
const ADVISED = "install-advised";
/** Interval in which the free space is checked, in milliseconds. */
const CHECK_EVERY = 30_000;

/** @type {Partial<Record<Chat["storage"]["value"], string>>} */
const FAILURES = {
  full: t("The storage is full. Free some space on this device: your messages wait until then."),
  failing: t("The browser cannot store messages. They wait until it can. Restarting the browser may help."),
};

export class StorageLine extends LiveElement {
  /** Set before the element is connected. @type {Chat} */
  chat = /** @type {any} */ (undefined);
  #advice = "";
  #isShort = false;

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
    deviceFiles(chat).then(({ lacksSpace }) => this.#watchSpace(lacksSpace), console.warn);
  }

  /** @param {import("../../client/rookery.js").Live<boolean>} lacksSpace Whether a file has found no space. */
  #watchSpace(lacksSpace) {
    if (!this.isConnected) return;
    const check = async () => {
      const isShort = (await freeSpace()) < 0 || lacksSpace.value;
      if (isShort === this.#isShort) return;
      this.#isShort = isShort;
      this.#show();
    };
    this.watch(lacksSpace, () => void check());
    this.repeat(CHECK_EVERY, () => void check());
  }

  async #persist() {
    // A browser that cannot answer promises nothing.
    const isKept = await navigator.storage?.persist?.().catch(() => false);
    this.#advice = localStorage.getItem(ADVISED) ? "" : adviceFor(!!isKept);
    this.#show();
  }

  #show() {
    const failure = FAILURES[this.chat.storage.value];
    const text =
      failure ?? (this.#isShort ? t("This device is short of space, and cannot keep all files.") : this.#advice);
    this.classList.toggle("shown", !!text);
    this.classList.toggle("advice", !failure && !this.#isShort);
    this.replaceChildren(...(text ? [el("span", { text })] : []));
    const reload = () => location.reload();
    if (failure === FAILURES.failing) this.append(el("button", { type: "button", text: t("Reload"), onclick: reload }));
    if (failure || !text) return;
    const link = (/** @type {string} */ label, /** @type {string} */ page) =>
      el("button", {
        type: "button",
        text: label,
        onclick: () => emit(this, "open-sheet", { name: "settings", page }),
      });
    if (this.#isShort) return this.append(link(t("Storage"), "storage"), link(t("Backup"), "backup"));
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
