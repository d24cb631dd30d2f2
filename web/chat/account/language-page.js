// Page of the settings that chooses the language of this browser.

import { LANGUAGES, languageSetting, setLanguageSetting } from "../i18n/language.js";
import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";

/** @param {import("./settings-sheet.js").SettingsSheet} sheet */
export function openLanguagePage(sheet) {
  const list = el(
    "div",
    { class: "choices", role: "radiogroup", "aria-label": t("Language") },
    choiceRow(undefined, t("Automatic")),
    // Each language has its own name, so that a user finds it on a page in a foreign language.
    ...LANGUAGES.map((tag) => choiceRow(tag, new Intl.DisplayNames(tag, { type: "language" }).of(tag) ?? tag)),
  );
  const note = el("p", { class: "note", text: t("The language changes when the page is loaded again.") });
  const reload = el("button", { type: "button", class: "button", text: t("Reload"), onclick: () => location.reload() });
  sheet.showPage(t("Language"), el("div", { class: "inset" }, list, note, reload));
}

/** @param {string | undefined} language @param {string} name */
function choiceRow(language, name) {
  const choose = () => setLanguageSetting(language);
  return el(
    "label",
    { class: "item" },
    el("span", { class: "item-text", lang: language, text: name }),
    el("input", { type: "radio", name: "language", checked: language === languageSetting(), onchange: choose }),
  );
}
