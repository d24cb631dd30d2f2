// Kinds of other clients, and messages of a known kind with a damaged body.

import { t } from "../../i18n/translation.js";

/** @import { Kind } from "./table.js" */

/** @type {Kind} */
export const unknown = {
  accepts: () => true,
  preview: ({ kind }) => t("Message of the type {kind}", { kind }),
  sign: () => ({}),
  searchText: ({ body }) => body,
  forward: () => undefined,
  isEditable: false,
  isWithheld: false,
  export: ({ body }) => ({ text: body }),
  import: () => undefined,
};
