// Canvas notice: explains why a picture cannot be edited in a browser that guards its canvas.

import { isCanvasTrue } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { tell } from "../ui/sheet.js";

/** Returns whether pictures can be edited, and tells the user if not. */
export async function canEditPictures() {
  if (await isCanvasTrue()) return true;
  await tell(
    t("Pictures cannot be edited in this browser"),
    t("Its protection against fingerprinting would spoil them. Allow canvas data for this page, and try again."),
  );
  return false;
}
