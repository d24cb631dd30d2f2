// Placeholders: shapes of content that is loading, and the text of a view that has none.

import { t } from "../i18n/translation.js";
import { el } from "./element.js";
import { icon } from "./icon.js";

/** Returns grey shapes of list rows or of messages. @param {"items" | "bubbles"} [shape] @param {number} [count] */
export function skeleton(shape = "items", count = 3) {
  const shapes = Array.from({ length: count }, () => el("div"));
  return el("div", { class: `skeleton ${shape}` }, ...shapes, el("span", { class: "unseen", text: t("Loading…") }));
}

/** @param {string} image Name of an icon. @param {string} title @param {string} [hint] @param {Node[]} actions */
export function emptyState(image, title, hint, ...actions) {
  const picture = icon(image);
  picture.classList.add("empty-detail");
  const advice = hint ? el("span", { class: "empty-detail", text: hint }) : null;
  return el("div", { class: "empty" }, picture, title ? el("b", { text: title }) : null, advice, ...actions);
}
