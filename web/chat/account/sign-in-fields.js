// Sign-in fields: the controls of the forms that sign in or create an account, and the checks of their values.

import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { stemOf, USER, userFrom, userNamesFor } from "./user-names.js";

/** Field for the name of a person. @param {FormDataEntryValue | null} [value] */
export function nameField(value) {
  const input = el("input", {
    name: "name",
    autocomplete: "name",
    maxLength: 60,
    required: true,
    dir: "auto",
    value: value ?? "",
  });
  return el("label", { class: "field" }, el("span", { text: t("Your name") }), input);
}

/** Properties of an input whose text a phone must not correct. */
export const AS_TYPED = { autocapitalize: "none", autocorrect: "off", spellcheck: false };

/** @param {FormDataEntryValue | null} value @param {HTMLElement | false} name Field with the name, in the form for a new account. */
export function userField(value, name) {
  const user = el("input", {
    name: "user",
    autocomplete: "username",
    ...AS_TYPED,
    required: true,
    pattern: USER,
    dir: "ltr",
    title: t("Letters a to z, digits, dots and dashes"),
    value: value ?? "",
  });
  user.addEventListener("change", () => {
    user.value = userFrom(user.value, "@._-");
  });
  if (name) suggestUserName(/** @type {HTMLInputElement} */ (name.querySelector("input")), user);
  return el(
    "label",
    { class: "field" },
    el("span", { text: t("User name") }),
    user,
    name && el("p", { class: "note", text: t("Others find you by this name.") }),
  );
}

/** Password managers need the name of the account. @param {string} user */
export const hiddenUserField = (user) =>
  el("input", { type: "text", name: "user", autocomplete: "username", value: user, readOnly: true, hidden: true });

/** @param {boolean} creates */
export function passwordField(creates, label = t("Password"), id = "password") {
  const input = el("input", {
    type: "password",
    name: "password",
    ...AS_TYPED,
    required: true,
    minLength: creates ? 8 : 1,
    autocomplete: creates ? "new-password" : "current-password",
    id,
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
    el("label", { for: id, text: label }),
    el("div", { class: "with-button" }, input, show),
    creates && el("p", { class: "note", text: t("At least 8 characters.") }),
  );
}

/** @param {string} text @param {() => void} run */
export const textButton = (text, run) =>
  el("button", { type: "button", class: "button plain text-button", text, onclick: run });

/**
 * Returns text and field for the first wrong value. An undefined value has no field in the form.
 *
 * @param {{ name?: string, user?: string, password?: string }} values @param {boolean} isNewPassword
 * @returns {[text: string, field: string] | undefined}
 */
export function faultOf({ name, user, password }, isNewPassword) {
  if (name === "") return [t("Enter your name."), "name"];
  if (user === "") return [t("Enter your user name."), "user"];
  if (user && !new RegExp(`^${USER}$`).test(user))
    return [t("Use only letters a to z, digits, dots and dashes."), "user"];
  if (password === "") return [t("Enter your password."), "password"];
  if (password && isNewPassword && password.length < 8)
    return [t("This password is too short. Use at least 8 characters."), "password"];
  return undefined;
}

/**
 * Fills in the user name from the name until the user changes it.
 *
 * @param {HTMLInputElement} name
 * @param {HTMLInputElement} user
 */
function suggestUserName(name, user) {
  let suggested = user.value;
  const [, numbered] = userNamesFor("");
  name.addEventListener("input", () => {
    if (user.value !== suggested) return;
    suggested = name.value.trim() && (stemOf(name.value) || numbered);
    user.value = suggested;
  });
}
