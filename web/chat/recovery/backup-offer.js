// Backup offer: tells the owner of the prompts whether the backup needs a question, and its words.

import { encryption } from "../encryption/encryption.js";
import { isUnsaved, takesBackups, unsavedCodes } from "../encryption/recovery-state.js";
import { lacksWorkingSpare, stalePasskeys } from "../encryption/stale-passkeys.js";
import { t } from "../i18n/translation.js";
import { emit } from "../ui/element.js";
import { delayOf, offerOf } from "./offer-rules.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Encryption } from "../../e2ee/seal.js" */
/** @import { LiveElement } from "../ui/element.js" */
/** @import { Delay, Offer } from "./offer-rules.js" */

/** @type {Record<Offer, [question: string, text: string, label: string]>} */
const TEXTS = {
  first: [
    t("Back up your chats"),
    t("Restore them if you lose this device. Only you can read your backup."),
    t("Turn on"),
  ],
  second: [
    t("Add a second recovery method?"),
    t("You have only one. If you lose it, nobody can open your backup."),
    t("Choose one"),
  ],
  unsaved: [t("Have you saved your recovery code?"), t("You need it to restore your chats."), t("Check")],
};

export class BackupOffer {
  /** `put-off` also stands for a backup that is not possible. @type {"unknown" | "due" | "put-off" | "kept"} */
  state = "unknown";
  #owner;
  #chat;
  #onChange;
  /** @type {Offer | undefined} */
  #offer;

  /** @param {LiveElement} owner The offer follows the backup while this element is connected. @param {Chat} chat @param {() => void} onChange */
  constructor(owner, chat, onChange) {
    this.#owner = owner;
    this.#chat = chat;
    this.#onChange = onChange;
    owner.watch(encryption, (running) => {
      if (!running) return;
      const check = () => void this.#check(running);
      owner.watch(running.spares, check);
      owner.watch(running.backup, check);
      owner.watch(unsavedCodes, check);
      owner.watch(stalePasskeys, check);
      owner.repeat(3_600_000, check);
    });
  }

  /** Words and choices of the due offer. */
  get content() {
    const offer = this.#offer;
    if (!offer) return undefined;
    const [title, text, label] = TEXTS[offer];
    const putOff = () => {
      localStorage.setItem(this.#key, JSON.stringify(delayOf(offer, this.#delay, Date.now())));
      if (encryption.value) void this.#check(encryption.value);
    };
    const open = () => emit(this.#owner, "open-sheet", { name: "settings", page: "backup" });
    return {
      name: t("Backup"),
      title,
      text,
      accept: { label, run: open },
      decline: { label: t("Not now"), run: putOff },
    };
  }

  get #key() {
    return `backup-offer ${this.#chat.me.value?.device}`;
  }

  /** @returns {Delay | undefined} */
  get #delay() {
    return JSON.parse(localStorage.getItem(this.#key) ?? "null") ?? undefined;
  }

  /** @param {Encryption} running */
  async #check(running) {
    const { list } = running.spares.value;
    const spares = { ...running.spares.value, list: list.filter(({ name }) => !(name in stalePasskeys.value)) };
    const { state } = running.backup.value;
    // The backup has a line of its own that asks for a working spare key.
    const offer =
      /^(off|unknown)$/.test(state) || lacksWorkingSpare(running)
        ? undefined
        : offerOf(spares, { hasUnsaved: spares.list.some(isUnsaved), delay: this.#delay, now: Date.now() });
    if (offer && offer === this.#offer) return;
    this.#offer = offer;
    const isDue = !!offer && (await takesBackups(this.#chat));
    if (offer !== this.#offer) return;
    const isKept = spares.list.length > 0 && state !== "off";
    this.state = isDue ? "due" : state === "unknown" ? "unknown" : isKept ? "kept" : "put-off";
    this.#onChange();
  }
}
