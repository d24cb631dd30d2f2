// A line above the conversations while the browser cannot store messages, is short of space, or may delete them.
// Also asks the browser to keep them.

import { t } from "../i18n/translation.js";
import { isPublicAccount } from "../demo/demo.js";
import { deviceFiles, freeSpace, hasSkippedFile } from "../media/file-space.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { isInstalled, isIos } from "../ui/platform.js";
import { toast } from "../ui/toast.js";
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
  blocked: t("Another tab of Rookery is in the way. Your messages wait until you open or close that tab."),
};

const RISK = t("The browser may delete your chats to make room.");

export class StorageLine extends LiveElement {
  /** Set before the element is connected. @type {Chat} */
  chat = /** @type {any} */ (undefined);
  #advice = "";
  #isShort = false;
  /** Whether the browser has agreed to keep the data on a full disk. */
  #isKept = false;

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

  /** @param {import("../../client/rookery.js").Live<boolean>} lacksSpace Whether the write of a file has failed. */
  #watchSpace(lacksSpace) {
    if (!this.isConnected) return;
    const check = async () => {
      const isShort = (await freeSpace()) < 0 || lacksSpace.value || hasSkippedFile.value;
      if (isShort === this.#isShort) return;
      this.#isShort = isShort;
      this.#show();
    };
    for (const sign of [lacksSpace, hasSkippedFile]) this.watch(sign, () => void check());
    this.repeat(CHECK_EVERY, () => void check());
  }

  /** @param {boolean} [isAsked] Whether the user has asked for it. */
  async #persist(isAsked = false) {
    // A browser that cannot answer promises nothing.
    this.#isKept = !!(await navigator.storage?.persist?.().catch(() => false));
    this.#advice = localStorage.getItem(ADVISED) ? "" : adviceFor(this.#isKept);
    if (isAsked) toast(this.#isKept ? t("This browser keeps your chats.") : adviceFor(false) || RISK);
    this.#show();
  }

  /** @param {string} page */
  #openSettings(page) {
    emit(this, "open-sheet", { name: "settings", page });
  }

  #shortageText() {
    const text = t("This device is short of space, and cannot keep all files.");
    return this.#isKept ? text : `${text} ${RISK}`;
  }

  #show() {
    const failure = FAILURES[this.chat.storage.value];
    const text = failure ?? (this.#isShort ? this.#shortageText() : this.#advice);
    this.classList.toggle("shown", !!text);
    this.classList.toggle("advice", !failure && !this.#isShort);
    this.replaceChildren(...(text ? [el("span", { text })] : []));
    const button = (/** @type {string} */ label, /** @type {() => unknown} */ onclick) =>
      el("button", { type: "button", text: label, onclick });
    const needsSpace = failure ? failure === FAILURES.full : this.#isShort;
    this.classList.toggle("offering", needsSpace);
    if (failure === FAILURES.failing) this.append(button(t("Reload"), () => location.reload()));
    else if (needsSpace) {
      const offers = [
        button(t("Free up space"), () => this.#openSettings("storage")),
        !this.#isKept && button(t("Protect chats"), () => this.#persist(true)),
        button(t("Backup"), () => this.#openSettings("backup")),
      ];
      this.append(el("div", { class: "offers" }, ...offers));
    } else if (text && !failure) this.append(button(t("Got it"), () => this.#dismissAdvice()));
  }

  #dismissAdvice() {
    this.#advice = "";
    this.#show();
    localStorage.setItem(ADVISED, "yes");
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
