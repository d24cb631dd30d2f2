// Kind `mls`: a message that this device cannot decrypt yet.

import { t } from "../../i18n/translation.js";

/** @import { Kind } from "./table.js" */

/** @type {Kind} */
export const unreadable = {
  accepts: () => true,
  preview: () => t("Not readable on this device"),
  sign: () => ({ icon: "lock" }),
  searchText: () => "",
  forward: () => undefined,
  isEditable: false,
  isWithheld: false,
  export: ({ from }, nameOf) => ({
    kind: "note",
    text: t("Not readable on this device: a message from {name}", { name: nameOf(from) }),
  }),
  import: () => "note",
};
