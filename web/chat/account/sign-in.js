// Sign-in page: signs in, creates accounts, and offers the invented accounts of a demonstration. For an opened link,
// `link-pages.js` fills the page.

import { demoAccounts, offerOther, recordLogin } from "../demo/demo.js";
import { languageName } from "../i18n/language.js";
import { operator } from "../i18n/operator.js";
import { language, t, tNodes } from "../i18n/translation.js";
import { avatar } from "../ui/avatar.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { listAddress } from "../ui/layers.js";
import { pendingLink } from "../ui/pending-link.js";
import { isInstalled, isIos } from "../ui/platform.js";
import { offersPasskeys, signInOptions } from "../ui/sign-in-options.js";
import { toastError } from "../ui/toast.js";
import { returningUser } from "./expired-session.js";
import { errorOf } from "./sign-in-errors.js";
import { faultOf, nameField, passwordField, textButton, userField } from "./sign-in-fields.js";
import { otherWays } from "./sign-in-ways.js";
import { isBackFromProvider } from "./sign-on.js";
import { userFrom } from "./user-names.js";

/** @import { Client } from "../../client/internal.js" */
/** @import { Chat } from "../../client/rookery.js" */
/** @import { Account } from "../demo/demo.js" */
/** @import { Part } from "../i18n/translation.js" */
/** @typedef {(Node | false | undefined)[]} Content */

const EVICTED = t(
  "This browser has deleted the messages that Rookery had stored here. Log in again. If you have a backup, your passkey or recovery code brings them back. Another device of yours can also send them.",
);

const LOGGED_OUT = t(
  "You were logged out, for example because of a new password. Log in again: the messages that are stored on this device are kept.",
);

/** A session ends after a long absence, and that of an identity provider each day. */
const SESSION_ENDED = t("Your session has ended. Log in again: the messages that are stored on this device are kept.");

/** Fires `shown` when the form is there, and `signed-in` after a success. */
export class SignIn extends LiveElement {
  /** @type {Chat} Set before the element is connected. */
  chat = /** @type {any} */ (undefined);
  /** Resolves when the last attempt has ended. A new account has its name then. @type {Promise<unknown>} */
  attempt = Promise.resolve();
  /** Link to show. The page itself takes the pending one. @type {import("../ui/pending-link.js").PendingLink | undefined} */
  link;
  /** Set before anything is shown. @type {import("../ui/sign-in-options.js").SignInOptions} */
  options = /** @type {any} */ (undefined);
  /** Present form. `showForm` replaces it. */
  form = el("form");
  /** Buttons of `sign-in-ways.js`. */
  ways = el("div", { class: "welcome-ways" });
  #creates = false;
  #error = el("p", { class: "error", role: "alert" });
  /** @type {readonly Account[]} */
  #accounts = [];

  async connectedCallback() {
    this.className = "welcome";
    // Accounts that appear later would move the form below the mouse.
    [this.#accounts, this.options] = await Promise.all([demoAccounts(), signInOptions()]);
    if (!this.isConnected) return;
    if (this.#isWholePage) this.listen(window, "open-address", () => void this.open());
    await this.open();
    this.ways.append(...otherWays(this, this.options));
    emit(this, "shown");
    if (this.chat.link.value.refusal?.reasonCode === "no_storage") {
      const failure = t("Your browser does not open the messages that it has stored. You can log in without them.");
      this.#error.textContent = `${failure} ${t("If Rookery is open in another tab, open or close that tab first.")}`;
    }
  }

  get #isWholePage() {
    return this.parentElement === document.body;
  }

  /** Shows the page for the link, or else the usual one. */
  async open() {
    if (this.#isWholePage) this.link = pendingLink();
    const { link } = this;
    const show =
      link && (await import("./link-pages.js").then(({ loadLinkPage }) => loadLinkPage(this, link), toastError));
    if (link !== this.link) return;
    if (show) return show();
    const notice = this.#isWholePage && contactNotice();
    const help = !notice && this.#isFreshApp && (await import("./sign-in-help.js").catch(toastError));
    if (link !== this.link) return;
    if (help) help.showInvitationField(this);
    else this.showStart({ notice });
  }

  /** Whether this is an installed app on iOS in which nobody has signed in. */
  get #isFreshApp() {
    const chat = /** @type {Client} */ (this.chat);
    return this.#isWholePage && isIos() && isInstalled() && !chat.remembered() && !isBackFromProvider;
  }

  /** @param {Part[]} title @param {Content} content */
  showCard(title, ...content) {
    this.classList.add("filled");
    this.replaceChildren(
      el(
        this.#isWholePage ? "main" : "div",
        { class: "welcome-card" },
        el("span", { class: "logo" }),
        el("h1", {}, ...title),
        ...content,
        this.#isWholePage && languageButton(),
      ),
    );
  }

  /**
   * Shows the usual page, with user name and password.
   *
   * @param {{ title?: Part[], notice?: Content[0], creates?: boolean, create?: () => void }} [variant] `creates`: whether to
   *   begin with the form for a new account. `create` shows another page in the place of that form.
   */
  showStart({ title, notice, creates = false, create = () => this.#show(true) } = {}) {
    const { password, passkeys, recover, registration } = this.options;
    const forgotten = password ? t("Forgot password?") : t("Lost your passkey?");
    const help = () => import("./sign-in-help.js");
    const returning = returningUser(this.chat);
    this.showCard(
      title ?? (returning ? tNodes("Welcome back, {name}", { name: bdi(returning.name) }) : [t("Welcome to Rookery")]),
      notice,
      this.chat.storage.value === "evicted" && el("p", { class: "note", role: "alert", text: EVICTED }),
      this.chat.link.value.refusal?.code === "unauthenticated" &&
        el("p", { class: "note", role: "status", text: this.options.sso || returning ? SESSION_ENDED : LOGGED_OUT }),
      !title && this.#accounts.length > 0 && this.#demoSection(this.#accounts),
      (password || registration) &&
        el(
          "div",
          { class: "segments", role: "group", "aria-label": t("Account") },
          el("button", { type: "button", text: t("Log in"), onclick: () => this.#show(false) }),
          el("button", { type: "button", text: t("Create account"), onclick: create }),
        ),
      this.form,
      this.ways,
      el(
        "div",
        { class: "welcome-help" },
        (password || !!passkeys) && textButton(forgotten, async () => (await help()).explainReset(forgotten, recover)),
        this.#isWholePage && !title && textButton(t("I have a link"), async () => (await help()).askForLink()),
        !!recover &&
          textButton(t("I have a recovery code"), async () =>
            (await import("../recovery/code-sign-in.js")).showCodeSignIn(this),
          ),
      ),
    );
    this.#show(creates);
  }

  /**
   * Replaces the form. Each is an element of its own, so that password managers can tell them apart.
   *
   * @param {{ fields: Content, label?: string, submit?: () => void, after?: Content }} parts `label`: text of the main button.
   */
  showForm({ fields, label, submit, after = [] }) {
    const button = !!label && el("button", { class: "button primary wide", text: label });
    const form = el("form", { class: "welcome-form", noValidate: true }, ...fields, this.#error, button, ...after);
    form.addEventListener("submit", (event) => {
      event.preventDefault();
      submit?.();
    });
    this.#error.textContent = "";
    this.form.replaceWith(form);
    this.form = form;
    const isOpen = (/** @type {HTMLInputElement} */ { hidden, value }) =>
      !hidden && value !== returningUser(this.chat)?.user;
    if (matchMedia("(hover: hover)").matches) [...form.querySelectorAll("input")].find(isOpen)?.focus();
  }

  /** Shows the form for an existing or a new account. The names stay. @param {boolean} creates */
  #show(creates) {
    const before = new FormData(this.form);
    this.#creates = creates;
    for (const [index, button] of this.querySelectorAll(".segments button").entries()) {
      button.setAttribute("aria-pressed", String(creates === (index === 1)));
    }
    if (creates && !this.options.registration) {
      const text = t(
        "You need an invitation for this server. Ask a member or {isNamed, select, true {{name}} other {the server admin}} for a link.",
        operator(),
      );
      return this.showForm({ fields: [el("p", { class: "welcome-lead", role: "status", text })] });
    }
    const passkey =
      offersPasskeys(this.options) &&
      el("button", {
        type: "button",
        class: "button wide",
        text: creates ? t("Use a passkey instead") : t("Use a passkey"),
        onclick: () => this.#usePasskey(),
      });
    if (!creates && !this.options.password) return this.showForm({ fields: [], after: [passkey] });
    const name = creates && nameField(before.get("name"));
    const known = returningUser(this.chat)?.user ?? null;
    const typed = before.get("user") === known ? null : before.get("user");
    const names = [name, userField(typed || (creates ? null : known), name)];
    if (passkey && !this.options.password)
      return this.showForm({ fields: names, label: t("Create account"), submit: () => this.#usePasskey() });
    this.showForm({
      fields: [...names, passwordField(creates)],
      label: creates ? t("Create account") : t("Log in"),
      submit: () => this.#submit(),
      after: [passkey],
    });
  }

  #values() {
    const fields = new FormData(this.form);
    return {
      name: fields.get("name")?.toString().trim(),
      user: userFrom(String(fields.get("user") ?? ""), "@._-"),
      password: String(fields.get("password") ?? ""),
    };
  }

  #submit() {
    const values = this.#values();
    const fault = faultOf(values, this.#creates);
    if (fault) this.showError(...fault);
    else void this.#signIn({ ...values, name: values.name ?? "" });
  }

  #usePasskey() {
    const creates = this.#creates;
    const { name = "", user } = this.#values();
    const fault = creates && faultOf({ name, user }, true);
    if (fault) return this.showError(...fault);
    const signIn = async () => {
      const { register, signInWithPasskey } = await import("./passkeys.js");
      await (creates ? register(this.chat, { user, name }) : signInWithPasskey(this.chat));
    };
    void this.run(signIn, (error) => errorOf(error, user, creates));
  }

  /** @param {Account} account */
  #signIn({ user, password, name }) {
    const creates = this.#creates;
    const signIn = async () => {
      recordLogin({ user, password });
      await this.chat.signIn({ user, password, register: creates });
      // With the right password, this can be an account that the user has created before.
      if (!creates || (await this.chat.call("GET /v1/profile", {})).name) return;
      // The chat has replaced this form, so the name must wait for a socket instead of being refused.
      await /** @type {Client} */ (this.chat).requestWithRetry("profile", { name });
      await this.chat.profile();
    };
    return this.run(signIn, (error) => errorOf(error, user, creates));
  }

  /**
   * Makes an attempt to sign in, with disabled buttons. Resolves with whether it has succeeded.
   *
   * @param {() => Promise<unknown>} signIn
   * @param {(error: unknown) => [text: string, field?: string]} explain Text for a failure.
   */
  run(signIn, explain) {
    const attempt = this.#send(signIn, explain);
    this.attempt = attempt;
    return attempt;
  }

  /** @type {(...given: Parameters<SignIn["run"]>) => Promise<boolean>} */
  async #send(signIn, explain) {
    this.#error.textContent = "";
    this.#setBusy(true);
    try {
      await signIn();
      emit(this, "signed-in");
      return true;
    } catch (error) {
      if (this.isConnected) this.showError(...explain(error));
      return false;
    } finally {
      this.#setBusy(false);
    }
  }

  /** @param {boolean} busy */
  #setBusy(busy) {
    this.toggleAttribute("aria-busy", busy);
    for (const button of this.querySelectorAll("button")) button.disabled = busy;
  }

  /**
   * @param {string} text
   * @param {string} [field] Name of the input to correct.
   */
  showError(text, field) {
    // Beside the field, as the text does not always name it.
    if (field) this.form.querySelector(`.field:has([name="${field}"])`)?.after(this.#error);
    else this.form.querySelector(".primary")?.before(this.#error);
    this.#error.textContent = text;
    for (const input of this.form.querySelectorAll("input")) {
      input.setAttribute("aria-invalid", String(input.name === field));
      if (input.name === field) {
        input.focus();
        input.select();
      }
    }
  }

  /** @param {readonly Account[]} accounts */
  #demoSection(accounts) {
    return el(
      "div",
      { class: "welcome-demo" },
      el("p", { text: t("This is a demo with fictional people.") }),
      ...accounts.map((account) =>
        el(
          "button",
          {
            type: "button",
            class: "demo-account",
            onclick: async () => {
              this.#show(false);
              if (await this.#signIn(account)) void offerOther(account.user);
            },
          },
          avatar({ title: account.name, id: account.user, size: 44 }),
          el(
            "span",
            {},
            ...tNodes("Look around as {name}", { name: el("b", {}, bdi(account.name.split(" ")[0] ?? account.name)) }),
          ),
        ),
      ),
      el("p", { class: "divider", text: t("or use your own account") }),
    );
  }
}
customElements.define("sign-in", SignIn);

function languageButton() {
  const name = languageName(language);
  const button = textButton(name, () =>
    import("./language-page.js").then(({ askForLanguage }) => askForLanguage(), toastError),
  );
  button.ariaLabel = t("Language: {name}", { name });
  button.prepend(icon("globe"));
  return button;
}

/** Says whose personal link the visitor has followed. Only signed-in users can read the person's name. */
function contactNotice() {
  const user = /^#u(?::|%3a)([\w.-]{1,64})$/i.exec(listAddress())?.[1];
  return (
    !!user &&
    el(
      "p",
      { class: "welcome-lead" },
      ...tNodes("Log in or create an account to write to {user}.", { user: bdi(`@${user}`) }),
    )
  );
}
