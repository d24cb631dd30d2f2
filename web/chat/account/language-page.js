// Choice of this browser's language: a page of the settings, and a dialog of the sign-in page.

import {
  chooseLanguage,
  ENGLISH,
  languageName,
  LANGUAGES,
  languageSetting,
  loadCatalogue,
  setLanguageSetting,
} from "../i18n/language.js";
import { language, t } from "../i18n/translation.js";
import { isAnyBusy, reloadWhenIdle } from "../ui/busy-tabs.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { ask } from "../ui/sheet.js";
import { toast, toastError } from "../ui/toast.js";

/** @param {import("./settings-sheet.js").SettingsSheet} sheet */
export function openLanguagePage(sheet) {
  const chat = /** @type {import("../../client/internal.js").Client} */ (sheet.chat);
  const reload = async () => {
    if (await isAnyBusy()) toast(t("Rookery reloads when your call, recording or upload is over."));
    await reloadWhenIdle(chat);
  };
  sheet.showPage(t("Language"), el("div", { class: "inset" }, languageList(reload)));
}

/** Offers the languages to a visitor who has not signed in. */
export const askForLanguage = () =>
  ask({ title: t("Language"), content: languageList(() => location.reload()), choices: [] });

/** @param {() => unknown} reload Modules translate their constants once, so another language needs a new page. */
function languageList(reload) {
  /** @param {string | undefined} setting */
  const choose = async (setting) => {
    const wanted = chooseLanguage(setting);
    const isAvailable = wanted === ENGLISH || wanted === language || (await loadCatalogue(wanted));
    if (!isAvailable) return toast(t("This needs a connection. Try again later."));
    setLanguageSetting(setting);
    await reload();
  };
  // Radio buttons would reload the page with each arrow key.
  const row = (/** @type {string | undefined} */ setting) => {
    const isChosen = setting === languageSetting();
    return el(
      "button",
      { type: "button", class: "item", "aria-current": isChosen, onclick: () => choose(setting).catch(toastError) },
      el("span", { class: "item-text", lang: setting, text: setting ? languageName(setting) : t("Automatic") }),
      isChosen && icon("check"),
    );
  };
  const sorted = LANGUAGES.toSorted((one, other) => languageName(one).localeCompare(languageName(other), ENGLISH));
  return el(
    "div",
    {},
    el("p", {
      class: "note",
      text: t("All languages except English are machine translations. They can have mistakes."),
    }),
    el("div", { class: "choices", role: "group", "aria-label": t("Language") }, row(undefined), ...sorted.map(row)),
  );
}
