// A line above the conversations while the browser cannot store messages, or is short of space.
// Also asks the browser to keep the messages.

import { t } from "../i18n/translation.js";
import { isPublicAccount } from "../demo/demo.js";
import { deviceFiles, freeSpace, hasSkippedFile } from "../media/file-space.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { toast } from "../ui/toast.js";
import { askToKeep, isKept, keepingAdvice } from "./persistence.js";
import { reloadAfterLostStorage } from "./storage-reload.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */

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
    this.watch(isKept, () => this.#show());
    this.listen(window, "appinstalled", () => void askToKeep());
    if (!isPublicAccount(chat.me.value?.user ?? "")) void askToKeep();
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

  async #protect() {
    await askToKeep();
    toast(isKept.value ? t("This browser keeps your chats.") : keepingAdvice() || RISK);
  }

  /** @param {string} page */
  #openSettings(page) {
    emit(this, "open-sheet", { name: "settings", page });
  }

  #shortageText() {
    const text = t("This device is short of space, and cannot keep all files.");
    return isKept.value ? text : `${text} ${RISK}`;
  }

  #show() {
    const failure = FAILURES[this.chat.storage.value];
    const text = failure ?? (this.#isShort ? this.#shortageText() : "");
    this.classList.toggle("shown", !!text);
    this.replaceChildren(...(text ? [el("span", { text })] : []));
    const button = (/** @type {string} */ label, /** @type {() => unknown} */ onclick) =>
      el("button", { type: "button", text: label, onclick });
    const needsSpace = failure ? failure === FAILURES.full : this.#isShort;
    this.classList.toggle("offering", needsSpace);
    if (failure === FAILURES.failing) this.append(button(t("Reload"), () => location.reload()));
    else if (needsSpace) {
      const offers = [
        button(t("Free up space"), () => this.#openSettings("storage")),
        !isKept.value && button(t("Protect chats"), () => this.#protect()),
        button(t("Backup"), () => this.#openSettings("backup")),
      ];
      this.append(el("div", { class: "offers" }, ...offers));
    }
  }
}
customElements.define("storage-line", StorageLine);
