// Backup offer: a card beside the conversations. It covers nothing and takes no focus.

import { encryption } from "../encryption/encryption.js";
import { isUnsaved, takesBackups, unsavedCodes } from "../encryption/recovery-state.js";
import { t } from "../i18n/translation.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { delayOf, offerOf } from "./offer-rules.js";

/** @import { Delay, Offer } from "./offer-rules.js" */

/** @type {Record<Offer, [question: string, text: string, label: string]>} */
const TEXTS = {
  first: [
    matchMedia("(hover: hover)").matches
      ? t("Keep your chats if you lose this computer?")
      : t("Keep your chats if you lose this phone?"),
    t("A backup that only you can read brings them back."),
    t("Keep them"),
  ],
  second: [
    t("Add a second way to get your chats back?"),
    t("You have only one. If you lose it, nobody can open your backup."),
    t("Choose one"),
  ],
  unsaved: [t("Have you saved your recovery code?"), t("You need it to get your chats back."), t("Check")],
};

export class BackupOffer extends LiveElement {
  /** Set before the element is connected. @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {Offer | undefined} */
  #shown;

  connectedCallback() {
    // The stored list of the first paint has no chat.
    if (!this.chat) return;
    this.watch(encryption, (running) => {
      if (!running) return;
      const show = () => void this.#show(running);
      this.watch(running.spares, show);
      this.watch(running.backup, show);
      this.watch(unsavedCodes, show);
      this.repeat(3_600_000, show);
    });
  }

  /** @param {import("../../e2ee/seal.js").Encryption} running */
  async #show(running) {
    const key = `backup-offer ${this.chat.me.value?.device}`;
    /** @type {Delay | undefined} */
    const delay = JSON.parse(localStorage.getItem(key) ?? "null") ?? undefined;
    const spares = running.spares.value;
    const offer = /^(off|unknown)$/.test(running.backup.value.state)
      ? undefined
      : offerOf(spares, { hasUnsaved: spares.list.some(isUnsaved), delay, now: Date.now() });
    if (offer === this.#shown) return;
    this.#shown = offer;
    if (!offer) return this.replaceChildren();
    if (!(await takesBackups(this.chat)) || offer !== this.#shown) return;
    const [question, text, label] = TEXTS[offer];
    const putOff = () => {
      localStorage.setItem(key, JSON.stringify(delayOf(offer, delay, Date.now())));
      void this.#show(running);
    };
    const open = () => emit(this, "open-sheet", { name: "settings", page: "backup" });
    this.replaceChildren(
      el(
        "section",
        { "aria-label": t("Backup") },
        el("b", { text: question }),
        el("p", { text }),
        el("button", { type: "button", class: "button plain", text: t("Not now"), onclick: putOff }),
        el("button", { type: "button", class: "button primary", text: label, onclick: open }),
      ),
    );
  }
}
customElements.define("backup-offer", BackupOffer);
