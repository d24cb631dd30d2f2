// Kind `payment-request`. An import makes a text of it, so that nobody pays an old request again.

import { t } from "../../i18n/translation.js";
import { text } from "./text.js";

/** @import { Kind } from "./table.js" */

/** @param {string} body @returns {Record<string, any>} */
function fieldsOf(body) {
  try {
    return Object(JSON.parse(body));
  } catch {
    // Other programs can write any body. The card shows it as it is.
    return { note: body };
  }
}

/** @type {Kind} */
export const paymentRequest = {
  accepts: () => true,
  preview({ body }) {
    const { amount, currency } = fieldsOf(body);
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
    const { amount, currency, note } = fieldsOf(body);
    return [amount, currency, note].filter((part) => typeof part === "string").join(" ");
  },
  forward: () => undefined,
  isEditable: false,
  isWithheld: true,
  export: async ({ body }) => ({ text: (await import("../../payments/rules.js")).requestLines(body) ?? body }),
  import: text.import,
};
