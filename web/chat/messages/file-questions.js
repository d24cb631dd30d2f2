// File questions: the texts for a photo or video that the outbox holds back until its sender agrees.

import { t } from "../i18n/translation.js";

/** Returns the question that a refusal asks, if any. @param {{ reasonCode?: string }} [refusal] */
export function questionOf(refusal) {
  if (refusal?.reasonCode === "may_have_location")
    return t("This file may show where it was taken. Its location cannot be removed.");
  if (refusal?.reasonCode === "has_cut_part")
    return t("This video still contains the part that you trimmed. Whoever gets it can restore that part.");
}
