// Sign-in page: signs in, creates accounts, and offers the invented accounts of a demonstration.

import { avatar } from "../ui/avatar.js";
import { demoAccounts, offerOther, recordLogin } from "../demo/demo.js";
import { bdi, el, emit } from "../ui/element.js";
import { otherWays } from "./sign-in-ways.js";
import { signInOptions } from "../ui/sign-in-options.js";
import { t, tNodes } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("../demo/demo.js").Account} Account */

/** Names of users, as the cluster accepts them. */
const USER = "[a-z0-9._\\-]{1,64}";
/** Latin letters that Unicode does not divide into a letter and its mark. @type {Record<string, string>} */
const LETTERS = { ı: "i", ß: "ss", æ: "ae", œ: "oe", ø: "o", ð: "d", đ: "d", ł: "l", þ: "th" };

const EVICTED = t(
  "This browser has deleted the messages and keys that Rookery had stored here. Sign in again. Another device of yours can then bring your messages back.",
);

const LOGGED_OUT = t(
  "You were logged out, for example because of a new password. Sign in again: the messages that are stored on this device are kept.",
);

/** Fires `shown` when the form is there, and `signed-in` after a success. */
export class SignIn extends HTMLElement {
  /** @type {Chat} Set before the element is connected. */
  chat = /** @type {any} */ (undefined);
  /** Resolves when the last attempt has ended. A new account has its name then. @type {Promise<unknown>} */
  attempt = Promise.resolve();
  #creates = false;
  #form = el("form");
  #error = el("p", { class: "error", role: "alert" });

  async connectedCallback() {
    this.className = "welcome";
    // Accounts that appear later would move the form below the mouse.
    const [accounts, options] = await Promise.all([demoAccounts(), signInOptions()]);
    if (!this.isConnected) return;
    this.replaceChildren(
      el(
        "main",
        { class: "welcome-card" },
        el("span", { class: "logo" }),
        el("h1", { text: t("Welcome to Rookery") }),
        this.chat.storage.value === "evicted" && el("p", { class: "note", role: "alert", text: EVICTED }),
        this.chat.link.value.refusal?.code === "unauthenticated" &&
          el("p", { class: "note", role: "status", text: LOGGED_OUT }),
        accounts.length > 0 && this.#demoSection(accounts),
        el(
          "div",
          { class: "segments", role: "group", "aria-label": t("Account") },
          ...[false, true].map((creates) =>
            el("button", {
              type: "button",
              text: creates ? t("Create account") : t("Sign in"),
              onclick: () => this.#show(creates),
            }),
          ),
        ),
        this.#form,
        el("div", { class: "welcome-ways" }, ...otherWays(this, options)),
      ),
    );
    this.#show(false);
    emit(this, "shown");
    if (this.chat.link.value.refusal?.reasonCode === "no_storage") {
      this.#error.textContent = t(
        "Your browser does not open the messages that it has stored. You can sign in without them.",
      );
    }
  }

  /**
   * Shows the form for an existing or a new account. Each is an element of its own, so that password managers can tell
   * them apart. The names stay.
   *
   * @param {boolean} creates
   */
  #show(creates) {
    const before = new FormData(this.#form);
    this.#creates = creates;
    for (const [index, button] of this.querySelectorAll(".segments button").entries()) {
      button.setAttribute("aria-pressed", String(creates === (index === 1)));
    }
    const user = el("input", {
      name: "user",
      autocomplete: "username",
      autocapitalize: "none",
      spellcheck: false,
      required: true,
      pattern: USER,
      dir: "ltr",
      title: t("Letters a to z, digits, dots and dashes"),
      value: before.get("user") ?? "",
    });
    user.addEventListener("change", () => {
      user.value = userFrom(user.value, "@._-");
    });
    const name =
      creates &&
      el("input", {
        name: "name",
        autocomplete: "name",
        maxLength: 60,
        required: true,
        value: before.get("name") ?? "",
      });
    if (name) suggestUserName(name, user);
    const form = el(
      "form",
      {
        class: "welcome-form",
        noValidate: true,
        onsubmit: (/** @type {Event} */ event) => {
          event.preventDefault();
          this.#submit();
        },
      },
      name && el("label", { class: "field" }, el("span", { text: t("Your name") }), name),
      el(
        "label",
        { class: "field" },
        el("span", { text: t("User name") }),
        user,
        creates && el("p", { class: "note", text: t("Others find you by this name.") }),
      ),
      this.#passwordField(creates),
      this.#error,
      el("button", { class: "button primary wide", text: creates ? t("Create account") : t("Sign in") }),
    );
    this.#error.textContent = "";
    this.#form.replaceWith(form);
    this.#form = form;
    if (matchMedia("(hover: hover)").matches) (name || user).focus();
  }

  /** @param {boolean} creates */
  #passwordField(creates) {
    const input = el("input", {
      type: "password",
      name: "password",
      required: true,
      minLength: creates ? 8 : 1,
      autocomplete: creates ? "new-password" : "current-password",
      id: "password",
    });
    const show = el("button", {
      type: "button",
      text: t("Show"),
      "aria-pressed": "false",
      "aria-label": t("Show password"),
    });
    show.addEventListener("click", () => {
      const shown = input.type === "password";
      input.type = shown ? "text" : "password";
      show.textContent = shown ? t("Hide") : t("Show");
      show.setAttribute("aria-pressed", String(shown));
      input.focus();
    });
    return el(
      "div",
      { class: "field" },
      el("label", { for: "password", text: t("Password") }),
      el("div", { class: "with-button" }, input, show),
      creates && el("p", { class: "note", text: t("At least 8 characters.") }),
    );
  }

  async #submit() {
    const form = this.#form;
    const fields = new FormData(form);
    const user = userFrom(String(fields.get("user")), "@._-");
    const name = String(fields.get("name") ?? "").trim();
    const password = String(fields.get("password"));
    const wrong =
      this.#creates && !name
        ? ["name", t("Enter your name.")]
        : !new RegExp(`^${USER}$`).test(user)
          ? ["user", user ? t("Use only letters a to z, digits, dots and dashes.") : t("Enter your user name.")]
          : !password
            ? ["password", t("Enter your password.")]
            : this.#creates && password.length < 8
              ? ["password", t("This password is too short. Use at least 8 characters.")]
              : undefined;
    if (wrong) return this.#showError(wrong[1] ?? "", wrong[0]);
    await this.#signIn({ user, password, name });
  }

  /** @param {Account} account */
  #signIn({ user, password, name }) {
    const creates = this.#creates;
    const signIn = async () => {
      recordLogin({ user, password });
      await this.chat.signIn({ user, password, register: creates });
      // With the right password, this can be an account that the user has created before.
      if (creates && !(await this.chat.call("GET /v1/profile", {})).name) await this.chat.profile({ name });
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
      if (this.isConnected) this.#showError(...explain(error));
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
  #showError(text, field) {
    // Beside the field, as the text does not always name it.
    if (field) this.#form.querySelector(`.field:has([name="${field}"])`)?.after(this.#error);
    else this.#form.lastElementChild?.before(this.#error);
    this.#error.textContent = text;
    for (const input of this.#form.querySelectorAll("input")) {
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
      el("p", { text: t("This is a demonstration with invented people.") }),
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

/**
 * Text and field for a refused attempt.
 *
 * @param {unknown} error
 * @param {string} user
 * @param {boolean} creates
 * @returns {[text: string, field?: string]}
 */
function errorOf(error, user, creates) {
  /** @type {Partial<import("../../client/rookery.js").Refusal>} */
  const { code, message = "", retryAfterMs = 0 } = Object(error);
  switch (code) {
    case "conflict":
      return [t("The user name “{user}” is taken. Choose another one.", { user }), "user"];
    case "unauthenticated":
      return creates
        ? [t("The user name “{user}” is taken. Choose another one.", { user }), "user"]
        : [t("Wrong user name or password."), "password"];
    case "forbidden":
      return [creates ? t("This server does not accept new accounts. Ask its operator for one.") : message];
    case "gone":
      return [t("This account was deleted."), "user"];
    case "rate_limited":
      return [
        t("{seconds, plural, other {Too many attempts. Try again in {seconds} seconds.}}", {
          seconds: Math.max(1, Math.ceil(retryAfterMs / 1000)),
        }),
      ];
    case "unavailable":
      return [t("The server cannot be reached. Check your connection and try again.")];
    default:
      return [message || t("This did not work. Try again.")];
  }
}

/**
 * Makes a user name of any text: `Mia Bergström` becomes `mia.bergstrom`.
 *
 * @param {string} text
 * @param {string} [keep] Further characters that stay as they are. A leading `@` is always removed.
 */
function userFrom(text, keep = "") {
  const plain = text
    .normalize("NFD")
    .replace(/\p{M}/gu, "")
    .trim()
    .toLowerCase()
    .replace(/[ıßæœøðđłþ]/g, (letter) => LETTERS[letter] ?? "");
  if (keep) return plain.replace(/^@/, "").replace(/\s+/g, ".");
  return plain.replace(/[^a-z0-9]+/g, ".").replace(/^\.|\.$/g, "");
}

/**
 * Fills in the user name from the name until the user changes it.
 *
 * @param {HTMLInputElement} name
 * @param {HTMLInputElement} user
 */
function suggestUserName(name, user) {
  let suggested = user.value;
  name.addEventListener("input", () => {
    if (user.value !== suggested) return;
    suggested = userFrom(name.value).slice(0, 64);
    user.value = suggested;
  });
}
