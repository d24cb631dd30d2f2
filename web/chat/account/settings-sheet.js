// Sheet with the user's own settings. Its first page has the appearance, and leads to the other pages.

import { isPublicAccount } from "../demo/demo.js";
import { encryption } from "../encryption/encryption.js";
import { lacksWorkingSpare } from "../encryption/stale-passkeys.js";
import { languageName } from "../i18n/language.js";
import { language, t } from "../i18n/translation.js";
import { soundIsOn } from "../notifications/notifications.js";
import { reachability, REMEDIES } from "../notifications/reachability.js";
import { avatar } from "../ui/avatar.js";
import { shortTime } from "../ui/dates.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { install, installPrompt } from "../ui/installation.js";
import { sheetBar } from "../ui/sheet.js";
import { refill, showPage } from "../ui/sheet-page.js";
import { setTheme, theme } from "../ui/theme.js";
import { toastError } from "../ui/toast.js";
import { openAccountPage } from "./account-page.js";
import { openDevicesPage } from "./devices-page.js";
import { openLanguagePage } from "./language-page.js";
import { logOut } from "./logout.js";
import { openNotificationsPage } from "./notifications-page.js";
import { openPrivacyPage } from "./privacy-page.js";
import { openProfilePage } from "./profile-page.js";
import { explainedRow, logoutRow, pageRow } from "./settings-controls.js";
import { SignIn } from "./sign-in.js";
import { openStoragePage } from "./storage-page.js";
import { openTextSizePage, textSizeName } from "./text-size-page.js";

export class SettingsSheet extends LiveElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ page?: "account" | "devices" | "backup" | "profile" | "notifications" | "storage" | "theft" }} */
  detail = {};
  #body = el("div", { class: "sheet-body" });

  connectedCallback() {
    this.#showHome();
    const { chat } = this;
    const user = chat.me.value?.user;
    if (user) this.watch(chat.person(user), () => this.#show());
    this.watch(chat.blocked, () => this.#show());
    this.watch(reachability, () => this.#show());
    this.watch(installPrompt, () => this.#show());
    if (this.detail.page === "account") openAccountPage(this);
    if (this.detail.page === "profile") openProfilePage(this);
    if (this.detail.page === "notifications") openNotificationsPage(this);
    if (this.detail.page === "devices") openDevicesPage(this);
    if (this.detail.page === "backup") this.#openBackupPage();
    if (this.detail.page === "storage") openStoragePage(this);
    if (this.detail.page === "theft") this.openTheftPage();
  }

  #showHome() {
    this.replaceChildren(sheetBar(t("Settings")), this.#body);
  }

  #show() {
    const { chat } = this;
    const user = chat.me.value?.user ?? "";
    const { name, about, avatar: image } = chat.person(user).value;
    const blocked = chat.blocked.value.size;
    refill(
      this.#body,
      el(
        "button",
        { type: "button", class: "item own-profile", "data-for": "profile", onclick: () => openProfilePage(this) },
        avatar({ title: name || user, id: user, avatar: image, size: 68 }),
        el(
          "span",
          { class: "item-text" },
          el("b", {}, bdi(name || user)),
          el("small", {}, bdi(`@${user}`)),
          about ? el("small", { text: about, dir: "auto" }) : null,
        ),
        icon("edit"),
      ),
      el(
        "section",
        { class: "card" },
        this.#notificationsRow(),
        pageRow(
          "lock",
          t("Privacy"),
          blocked ? t("{count, plural, other {{count} blocked}}", { count: blocked }) : "",
          () => void openPrivacyPage(this),
        ),
        pageRow("device", t("Devices"), "", () => openDevicesPage(this)),
        !isPublicAccount(user) && pageRow("archive", t("Backup"), backupAge(), () => this.#openBackupPage()),
        pageRow("file", t("Storage"), "", () => openStoragePage(this)),
        pageRow("key", t("Account"), "", () => openAccountPage(this)),
        pageRow("bot", t("Bots"), "", () => emit(this, "open-sheet", { name: "bots" })),
        pageRow("globe", t("Language"), languageName(language), () => openLanguagePage(this)),
        !!installPrompt.value && pageRow("save", t("Install Rookery"), "", () => void install().catch(toastError)),
      ),
      el(
        "section",
        { class: "card" },
        el("h3", { text: t("Appearance") }),
        this.#appearance(),
        pageRow("text-size", t("Text size"), textSizeName(), () => openTextSizePage(this)),
      ),
      el(
        "section",
        { class: "card" },
        pageRow("person", t("Another account"), t("in this window"), () => this.#openAnotherAccount()),
        logoutRow(t("Log out"), () => void logOut(this)),
      ),
    );
  }

  #notificationsRow() {
    const state = reachability.value;
    const open = () => openNotificationsPage(this);
    if (state === "on") return pageRow("bell", t("Notifications"), soundIsOn() ? "" : t("Sound is off"), open);
    const remedy =
      state === "not-asked" ? t("Off. Turn them on so you do not miss messages and calls.") : REMEDIES[state];
    return explainedRow("bell", t("Notifications"), remedy, open);
  }

  /**
   * Shows a page of the settings. Returns a function that leads back to the first page.
   *
   * @param {string} title
   * @param {(Node | false | undefined)[]} content
   */
  showPage(title, ...content) {
    return showPage(
      this,
      title,
      () => {
        this.#showHome();
        this.#show();
      },
      ...content,
    );
  }

  #openBackupPage() {
    const page = el("div");
    this.showPage(t("Backup"), page);
    import("../recovery/backup-page.js").then(
      ({ BackupPage }) => page.append(Object.assign(new BackupPage(), { chat: this.chat })),
      toastError,
    );
  }

  openTheftPage() {
    const page = el("div");
    this.showPage(t("My phone was stolen"), page);
    import("../recovery/theft-page.js")
      .then(({ theftSteps }) => theftSteps(this, () => this.#openBackupPage()))
      .then((steps) => page.append(...steps), toastError);
  }

  #appearance() {
    const now = theme();
    return el(
      "div",
      { class: "inset" },
      el(
        "div",
        { class: "segments", role: "group", "aria-label": t("Appearance") },
        .../** @type {const} */ ([
          ["", t("Automatic")],
          ["light", t("Light")],
          ["dark", t("Dark")],
        ]).map(([value, text]) =>
          el("button", {
            type: "button",
            text,
            "data-for": `theme-${value}`,
            "aria-pressed": String(value === now),
            onclick: () => {
              setTheme(value);
              this.#show();
            },
          }),
        ),
      ),
    );
  }

  /** Other windows stay signed in as this user, so that one browser can have several. */
  #openAnotherAccount() {
    const signIn = Object.assign(new SignIn(), { chat: this.chat });
    signIn.addEventListener("signed-in", () => {
      history.replaceState(history.state, "", location.pathname);
      location.reload();
    });
    this.showPage(t("Another account"), signIn);
  }
}
customElements.define("settings-sheet", SettingsSheet);

/** Returns the time of the last backup, or a word for its absence. */
function backupAge() {
  const { state, at } = encryption.value?.backup.value ?? {};
  if (state === "none" || state === "off") return t("Off", {}, "backup");
  if (encryption.value && lacksWorkingSpare(encryption.value)) return t("At risk");
  if (state === "failed") return t("Failed");
  return at ? shortTime(at) : "";
}
