// Page of the settings with the size of all texts on this device.

import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { setTextSize, textSize } from "../ui/text-size.js";
import { radioRow } from "./settings-controls.js";

/** @import { TextSize } from "../ui/text-size.js" */

/** @type {ReadonlyMap<TextSize, string>} */
const NAMES = new Map([
  ["small", t("Small", {}, "text size")],
  ["", t("Normal", {}, "text size")],
  ["large", t("Large", {}, "text size")],
  ["largest", t("Extra large", {}, "text size")],
]);

export const textSizeName = () => NAMES.get(textSize()) ?? "";

/** The page itself shows each choice at once. @param {import("./settings-sheet.js").SettingsSheet} sheet */
export function openTextSizePage(sheet) {
  const rows = [...NAMES].map(([size, name]) =>
    radioRow("text-size", size, name, "", size === textSize(), () => setTextSize(size)),
  );
  sheet.showPage(
    t("Text size"),
    el("div", { role: "radiogroup", "aria-label": t("Text size") }, ...rows),
    el("p", { class: "note padded", text: t("This applies to all chats and screens on this device.") }),
  );
}
