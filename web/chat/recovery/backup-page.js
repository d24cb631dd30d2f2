// Page of the settings for the backup: its state, and the spare keys with their uses and changes.

import { createCode, seedOf } from "../../e2ee/recovery/spare-code.js";
import { deriveSpare } from "../../e2ee/recovery/spare-key.js";
import { confirmed } from "../account/confirmation.js";
import { deviceName } from "../account/device-names.js";
import { DeviceApproval } from "../encryption/device-approval.js";
import { encryption } from "../encryption/encryption.js";
import { workingSpares } from "../encryption/passkey-rules.js";
import { isUnsaved, markCode, takesBackups, unsavedCodes } from "../encryption/recovery-state.js";
import { checkPasskeys, lacksWorkingSpare, stalePasskeys } from "../encryption/stale-passkeys.js";
import { t } from "../i18n/translation.js";
import { busyWith } from "../ui/busy-tabs.js";
import { exactTime } from "../ui/dates.js";
import { bdi, el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { movedTo } from "../ui/server.js";
import { ask } from "../ui/sheet.js";
import { refill } from "../ui/sheet-page.js";
import { hasPasskeyHere, offersPasskeys, signInOptions } from "../ui/sign-in-options.js";
import { toast } from "../ui/toast.js";
import { NOTICES } from "./backup-line.js";
import { backupStatus } from "./backup-status.js";
import { CodeCard } from "./code-card.js";
import { recoveryErrorOf } from "./errors.js";
import { recoverByCode, recoverByPasskey } from "./new-device.js";
import { addPasskeySpare, removeSpare, replaceBackup } from "./spare-actions.js";
import { skeleton } from "../ui/placeholders.js";

/** @import { Calls, Chat, Device } from "../../client/rookery.js" */
/** @import { Encryption, Spare, SpareNotice } from "../../e2ee/seal.js" */
/** @typedef {[label: string, text: string, action: () => unknown]} Way */

export class BackupPage extends LiveElement {
  /** Set before the element is connected. @type {Chat} */
  chat = /** @type {any} */ (undefined);
  /** Set before anything is shown. @type {Encryption} */
  #running = /** @type {any} */ (undefined);
  /** Missing if the user can have no passkey here. @type {Calls["GET /v1/passkeys"]["ok"] | undefined} */
  #credentials;
  /** @type {readonly Device[]} */
  #devices = [];
  #isOff = false;
  #hasPasskeyHere = false;
  #showsMore = false;
  /** Present address of the chat, if this page is at a former one. @type {string | undefined} */
  #movedTo;
  /** New code, which takes the place of the page. @type {CodeCard | undefined} */
  #card;
  #error = el("p", { class: "error", role: "alert" });

  async connectedCallback() {
    this.replaceChildren(skeleton());
    const [isOn, url] = await Promise.all([
      takesBackups(this.chat),
      movedTo(),
      this.#loadAccount(),
      encryption.value && checkPasskeys(this.chat, encryption.value),
    ]);
    this.#movedTo = url;
    this.#isOff = isOn === false;
    if (!this.isConnected) return;
    this.watch(encryption, (running) => {
      if (!running) return;
      this.#running = running;
      const show = () => this.#show();
      this.watch(running.device, show);
      this.watch(running.spares, show);
      this.watch(running.backup, show);
      this.watch(unsavedCodes, show);
      this.watch(stalePasskeys, show);
      void running.checkSpares();
    });
  }

  async #loadAccount() {
    try {
      const { chat } = this;
      const [options, credentials, devices] = await Promise.all([
        signInOptions(),
        chat.call("GET /v1/passkeys", {}),
        chat.devices(),
      ]);
      const isLocal = credentials.passkeys.length > 0 || (credentials.password && options.password);
      this.#credentials = isLocal && offersPasskeys(options) ? credentials : undefined;
      this.#hasPasskeyHere = hasPasskeyHere(credentials.passkeys, options);
      this.#devices = devices;
    } catch {
      // The stored state is shown, and each action reports the missing connection.
    }
  }

  #show() {
    if (this.#card) return;
    const { device, backup, spares } = this.#running;
    const { notices, list } = spares.value;
    refill(
      this,
      notices.length > 0 && this.#notices(notices),
      ...(device.value.state === "active"
        ? [
            backupStatus(
              this.#isOff && backup.value.state === "none" ? { state: "off" } : backup.value,
              lacksWorkingSpare(this.#running),
            ),
            this.#error,
            ...(this.#lacksBackup ? this.#firstStep() : this.#sections(list)),
          ]
        : [Object.assign(new DeviceApproval(), { chat: this.chat })]),
    );
  }

  /** @param {readonly Spare[]} spares */
  #sections(spares) {
    const ways = section(
      t("Recovery methods"),
      ...spares.flatMap((spare) => this.#spareRows(spare)),
      this.#codeAdvice(),
      ...this.#additions().map((way) => this.#row("add", ...way)),
    );
    const actions = section("", ...this.#backupActions());
    return this.#isStuck ? [actions, ways] : [ways, actions];
  }

  get #lacksBackup() {
    const { backup, spares } = this.#running;
    return backup.value.state === "none" && !spares.value.list.length && this.#additions().length > 0;
  }

  /** Returns one button that turns the backup on: with the user's passkey, or else with a code. All other actions are folded. */
  #firstStep() {
    const ways = this.#additions();
    const [[label, , action]] = ways.splice(this.#hasPasskeyHere ? 0 : -1, 1);
    const button = this.#button(label, action);
    button.className = "button primary wide";
    const more = el(
      "details",
      { class: "more-ways", open: this.#showsMore, ontoggle: () => (this.#showsMore = more.open) },
      el("summary", { text: t("More options"), "data-for": "more" }),
      section("", ...ways.map((way) => this.#row("add", ...way)), ...this.#backupActions()),
    );
    return [el("div", { class: "inset" }, button), more];
  }

  /** @param {readonly SpareNotice[]} notices */
  #notices(notices) {
    const rows = notices.map(({ event, device }) => {
      const known = this.#devices.find((each) => each.device === device);
      const name = known ? deviceName(known, this.#devices) : device;
      return el("p", {}, el("b", { text: NOTICES[event] }), !!name && el("small", {}, bdi(name)));
    });
    const advice = t("If that was not you, choose “My phone was stolen” under Settings, Devices.");
    return el(
      "section",
      { class: "inset notices" },
      ...rows,
      notices.some(({ event }) => event !== "lost") && el("p", { text: advice }),
      this.#button(t("Got it"), () => this.#running.dismissSpareNotices()),
    );
  }

  /** @param {Spare} spare */
  #spareRows(spare) {
    const { name, kind, addedAt } = spare;
    const title = kind === "passkey" ? t("Passkey") : kind === "code" ? t("Recovery code") : t("Code or passkey");
    const warning = this.#warningAbout(spare);
    const remove = this.#button(t("Remove"), () => removeSpare(this.chat, this.#running, name));
    remove.classList.add("danger");
    remove.dataset.for = name;
    return [
      el(
        "div",
        { class: "item", role: "group", "aria-label": title },
        icon(kind === "passkey" ? "key" : "file"),
        itemText(title, addedAt ? t("Added: {time}", { time: exactTime(addedAt) }) : ""),
        remove,
      ),
      !!warning &&
        el(
          "div",
          { class: "inset notices" },
          el("p", { text: warning }),
          isUnsaved(spare) && this.#button(t("I have saved it"), () => markCode(name, true)),
        ),
    ];
  }

  /** @param {Spare} spare */
  #warningAbout(spare) {
    const { name, kind } = spare;
    if (!kind) return t("The server has lost or changed this entry, so it opens no new backup. Add another one.");
    if (isUnsaved(spare))
      return t("This code cannot be shown again. If you have not saved it, remove it and create a new one.");
    const domain = stalePasskeys.value[name];
    if (domain)
      return t("This passkey belongs to {domain}. It does not open your backup at the new address.", { domain });
    return domain === ""
      ? t("This passkey no longer logs you in. If you do not have it any more, add another way.")
      : "";
  }

  #codeAdvice() {
    const working = workingSpares(this.#running.spares.value.list, stalePasskeys.value);
    if (this.#isOff || !working.length || working.some(({ kind }) => kind === "code")) return false;
    const text = t(
      "Create a recovery code, too. It works even if you lose your passkey, or the chat gets a new address.",
    );
    return el("div", { class: "inset notices" }, el("p", { text }));
  }

  /** Returns the ways to add a spare key, the code last. @returns {Way[]} */
  #additions() {
    if (!this.#running.spares.value.canAdd || this.#isOff) return [];
    /** @type {Way} */
    const passkey = [t("Use a passkey"), t("Your fingerprint, face or screen lock"), () => this.#addPasskey()];
    /** @type {Way} */
    const code = [t("Create a recovery code"), t("To print or to write down"), () => this.#addCode()];
    return this.#credentials && !this.#movedTo ? [passkey, code] : [code];
  }

  /** Whether this device cannot read the backup, and so writes none. */
  get #isStuck() {
    const { state, reasonCode = "" } = this.#running.backup.value;
    return state === "locked" || /^backup_(damaged|foreign)$/.test(reasonCode);
  }

  #backupActions() {
    const running = this.#running;
    const { state } = running.backup.value;
    const hint = this.#isStuck ? "" : t("If chats are missing here");
    return [
      /^(saved|failed)$/.test(state) &&
        this.#row("refresh", t("Back up now"), "", () =>
          running.backUp().then(() => toast(t("The backup is up to date."))),
        ),
      !!this.#credentials &&
        this.#hasPasskeyHere &&
        this.#row("import", t("Restore with a passkey"), hint, () => recoverByPasskey(this.chat, running)),
      this.#row("import", t("Restore with a code"), hint, () => recoverByCode(this.chat, running)),
      this.#isStuck && this.#row("trash", t("Replace the backup"), "", () => replaceBackup(running)),
    ];
  }

  async #addPasskey() {
    const result = await addPasskeySpare(this.chat, this.#running).finally(() => this.#loadAccount());
    if (result === "added") this.#startBackup();
    if (result !== "unsupported") return;
    const question = {
      title: t("This passkey cannot open a backup"),
      text: t("It still logs you in. Use a recovery code for your chats."),
      choices: [{ value: "code", label: t("Create a recovery code") }],
    };
    if (await ask(question)) await this.#addCode();
  }

  #addCode() {
    return confirmed(this.chat, () => this.#createCode());
  }

  /** The code works before it is shown, so that no printed card is useless. */
  async #createCode() {
    const code = await createCode();
    const user = this.chat.me.value?.user ?? "";
    // The page can end, or the answer get lost, after the nodes have stored the spare key.
    const { name } = await deriveSpare(user, await seedOf(code));
    const saved = () => {
      this.#card = undefined;
      markCode(name, true);
      this.querySelector("button")?.focus({ preventScroll: true });
    };
    const card = Object.assign(new CodeCard(), { user, code, saved });
    this.#card = card;
    try {
      markCode(name, false);
      await busyWith(this.#running.addSpare({ code }));
    } catch (error) {
      this.#card = undefined;
      throw error;
    }
    this.replaceChildren(card);
    this.#startBackup();
  }

  #startBackup() {
    this.#running.backUp().catch(() => {
      // The status shows the failure.
    });
  }

  /** Runs one action at a time, and shows its failure. @param {() => unknown} action */
  async #run(action) {
    if (this.ariaBusy) return;
    this.ariaBusy = "true";
    this.#error.textContent = "";
    try {
      await action();
    } catch (error) {
      const isInStatus =
        error instanceof Error && "reasonCode" in error && error.reasonCode === this.#running.backup.value.reasonCode;
      if (!isInStatus) this.#error.textContent = recoveryErrorOf(error);
    }
    this.ariaBusy = null;
    this.#show();
    if (this.#error.textContent) this.#error.scrollIntoView({ block: "nearest" });
  }

  /** @param {string} text @param {() => unknown} action */
  #button(text, action) {
    return el("button", {
      type: "button",
      class: "button small",
      "data-for": text,
      text,
      onclick: () => void this.#run(action),
    });
  }

  /** @param {string} image @param {string} label @param {string} text @param {() => unknown} action */
  #row(image, label, text, action) {
    const onclick = () => void this.#run(action);
    return el(
      "button",
      { type: "button", class: "item", "data-for": label, onclick },
      icon(image),
      itemText(label, text),
    );
  }
}
customElements.define("backup-page", BackupPage);

/** @param {string} label @param {string} text */
const itemText = (label, text) =>
  el("span", { class: "item-text wrap" }, el("b", { text: label }), !!text && el("small", { text }));

/** @param {string} title @param {(Node | false)[]} rows */
const section = (title, ...rows) =>
  rows.some(Boolean) && el("section", { class: "card" }, !!title && el("h3", { text: title }), ...rows);
