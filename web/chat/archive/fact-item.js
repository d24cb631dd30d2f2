// Fact item: one row of the preview of an import.

import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";

/** @param {string} image @param {string} text @param {(Node | string | undefined)[]} detail */
export const factItem = (image, text, ...detail) =>
  el(
    "li",
    {},
    icon(image),
    el("span", { class: "item-text wrap" }, el("b", { text }), detail.some(Boolean) && el("small", {}, ...detail)),
  );
