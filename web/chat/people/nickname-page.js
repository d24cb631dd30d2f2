// Page of a person's sheet that sets or removes the user's own name for that person.

import { NICKNAME_MAX } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { showPage } from "../ui/sheet-page.js";
import { toastError } from "../ui/toast.js";

/** @import { Chat } from "../../client/rookery.js" */

/** @param {HTMLElement} sheet @param {Chat} chat @param {string} user @param {() => void} showPrevious */
export function openNicknamePage(sheet, chat, user, showPrevious) {
  const { name, nickname = "" } = chat.person(user).value;
  const input = el("input", {
    value: nickname,
    placeholder: name || user,
    maxLength: NICKNAME_MAX,
    dir: "auto",
    autocomplete: "off",
    autocapitalize: "words",
    "aria-describedby": "nickname-note",
  });
  const save = (/** @type {string} */ next) => chat.setNickname(user, next).then(back, toastError);
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    void save(input.value);
  };
  const note = t("Only you can see this nickname. It is end-to-end encrypted, and appears on all your devices.");
  const remove = el("button", {
    type: "button",
    class: "button plain wide danger",
    text: t("Delete nickname"),
    onclick: () => void save(""),
  });
  const back = showPage(
    sheet,
    t("Nickname"),
    showPrevious,
    el(
      "form",
      { onsubmit },
      el("label", { class: "field" }, el("span", { text: t("Nickname") }), input),
      el("p", { id: "nickname-note", class: "note", text: note }),
      el("button", { class: "button primary wide", text: t("Save") }),
      nickname ? remove : null,
    ),
  );
  input.focus();
}
