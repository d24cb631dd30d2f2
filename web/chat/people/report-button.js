// Row of a sheet that leads to the report about its person or group.

import { t } from "../i18n/translation.js";
import { el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { closeSheet } from "../ui/sheet.js";

/** @param {Element} sheet @param {import("../../client/rookery.js").Conv} conv */
export function reportButton(sheet, conv) {
  const onclick = () => {
    closeSheet(sheet);
    emit(document.body, "open-sheet", { name: "report", conv });
  };
  const text = conv.startsWith("g:") ? t("Report group") : t("Report person");
  return el(
    "button",
    { type: "button", class: "item danger", "data-for": "report", onclick },
    icon("flag"),
    el("span", { class: "item-text" }, el("b", { text })),
  );
}
