// A line above the conversations: uses and changes of spare keys, and a backup that loads or needs the user.

import { encryption } from "../encryption/encryption.js";
import { lacksWorkingSpare, stalePasskeys } from "../encryption/stale-passkeys.js";
import { t } from "../i18n/translation.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { movedTo } from "../ui/server.js";

/** @import { Encryption, SpareNotice } from "../../e2ee/seal.js" */

/** Time for which only the settings show a failure, in milliseconds. */
const FAILING_FOR = 3 * 86_400_000;
/** Time in which another open device unlocks the backup. */
const UNLOCKED_WITHIN = 20_000;
/** Fault of the backup that the user has looked at. */
const SEEN = "backup-fault-seen";

/** @type {Record<SpareNotice["event"], string>} */
export const NOTICES = {
  used: t("Your recovery code or passkey was used on another device."),
  added: t("A recovery code or passkey was added to your backup."),
  removed: t("A recovery code or passkey was removed from your backup."),
  lost: t("Your earlier recovery codes and passkeys no longer protect new messages."),
};

/** @type {Record<string, string>} */
export const FAULTS = {
  damaged: t("A part of your backup was damaged."),
  older: t("The server had an older backup than before."),
  foreign: t("The server had a backup that none of your devices has made."),
  off: t("This server no longer backs up your chats."),
};

export const NEEDS_SPARE = t("Your backup needs a new recovery code or passkey");

const LOADING = t("Restoring chats…");

/** @param {Pick<Encryption, "backup" | "spares">} running */
const faultOf = ({ backup, spares }) =>
  backup.value.state === "off" && spares.value.list.length ? "off" : backup.value.notice;

export class BackupLine extends LiveElement {
  #lockedSince = 0;
  /** At a former address, the steps of the move ask for a new spare key. */
  #isAtPresentAddress = false;

  connectedCallback() {
    this.role = "status";
    this.watch(encryption, (running) => {
      if (!running) return;
      const show = () => this.#show(running);
      this.watch(running.spares, show);
      this.watch(running.backup, show);
      this.watch(stalePasskeys, show);
      this.repeat(UNLOCKED_WITHIN, show);
      void movedTo().then((url) => {
        this.#isAtPresentAddress = !url;
        show();
      });
    });
  }

  /** @param {Encryption} running */
  #textOf({ spares, backup, device }) {
    const { notices } = spares.value;
    const { state, failingSince = Infinity } = backup.value;
    const fault = faultOf({ backup, spares });
    const isLocked = state === "locked" && device.value.state === "active";
    this.#lockedSince = isLocked ? this.#lockedSince || Date.now() : 0;
    if (state === "saved" && !fault) localStorage.removeItem(SEEN);
    if (notices.length) return NOTICES[(notices.find(({ event }) => event === "used") ?? notices[0]).event];
    if (state === "loading") return LOADING;
    if (fault && localStorage.getItem(SEEN) !== fault) return FAULTS[fault];
    if (isLocked && this.#lockedSince <= Date.now() - UNLOCKED_WITHIN)
      return t("This device cannot open your backup yet.");
    if (this.#isAtPresentAddress && device.value.state === "active" && lacksWorkingSpare({ backup, spares }))
      return NEEDS_SPARE;
    return failingSince < Date.now() - FAILING_FOR ? t("Your chats have not been backed up for days.") : undefined;
  }

  /** @param {Encryption} running */
  #show(running) {
    const text = this.#textOf(running);
    this.classList.toggle("shown", !!text);
    this.classList.toggle("progress", text === LOADING);
    if (!text) return this.replaceChildren();
    if (this.firstChild?.textContent === text) return;
    const open = () => {
      emit(this, "open-sheet", { name: "settings", page: "backup" });
      localStorage.setItem(SEEN, faultOf(running) ?? "");
      this.#show(running);
    };
    this.replaceChildren(el("span", { text }), el("button", { type: "button", text: t("Details"), onclick: open }));
  }
}
customElements.define("backup-line", BackupLine);
