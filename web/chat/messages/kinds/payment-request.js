// Kind `payment-request`. An import makes a text of it, so that nobody pays an old request again.

import { bodyOf } from "../../../client/internal.js";
import { t } from "../../i18n/translation.js";
import { text } from "./text.js";

/** @import { Kind } from "./table.js" */

/** @type {Kind} */
export const paymentRequest = {
  accepts: () => true,
  preview({ body }) {
    const { amount, currency } = bodyOf("payment-request", body);
    if (!Number.isFinite(Number(amount))) return t("Payment request");
    try {
      const format = new Intl.NumberFormat(undefined, { style: "currency", currency });
      return t("Payment request: {amount}", { amount: format.format(Number(amount)) });
    } catch {
      // The currency is invalid, so no amount is shown.
      return t("Payment request");
    }
  },
  sign: () => ({}),
  searchText({ body }) {
    const { amount, currency, note } = bodyOf("payment-request", body);
    // The card shows a damaged body as it is.
    return [amount, currency, note].filter(Boolean).join(" ") || body;
  },
  forward: () => undefined,
  isEditable: false,
  isWithheld: true,
  export: async ({ body }) => ({ text: (await import("../../payments/rules.js")).requestLines(body) ?? body }),
  import: text.import,
};
