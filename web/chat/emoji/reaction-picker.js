// Reaction picker: all emoji in a menu that closes after one choice.

import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { closeMenu, openMenu } from "../ui/menu.js";
import { EmojiPicker } from "./picker.js";

/**
 * @param {import("../../client/rookery.js").Chat} chat
 * @param {Element | { x: number, y: number }} at
 * @param {(emoji: string) => void} react
 */
export function pickReaction(chat, at, react) {
  const { element, search } = new EmojiPicker(chat, (emoji) => {
    closeMenu();
    react(emoji);
  });
  // A menu would close with each button and with Tab.
  element.addEventListener("click", (event) => event.stopPropagation());
  element.addEventListener("keydown", (event) => {
    if (event.key !== "Escape") event.stopPropagation();
  });
  const menu = openMenu(at, [el("div", { class: "reaction-picker" }, element)], t("Emoji"));
  menu.addEventListener("focusout", ({ relatedTarget }) => {
    if (relatedTarget instanceof Node && !menu.contains(relatedTarget) && !relatedTarget.contains(menu)) closeMenu();
  });
  // On a phone, the keyboard would hide the emoji.
  if (matchMedia("(hover: hover)").matches) search.focus();
}
