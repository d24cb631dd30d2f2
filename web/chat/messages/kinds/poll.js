// Kind `poll`. The library joins it with its votes.

import { t } from "../../i18n/translation.js";

/** @import { Kind } from "./table.js" */

/** @param {unknown} value */
const textOf = (value) => (typeof value === "string" ? value : "");

/** @param {any} option Of an export. */
const optionOf = (option) => ({
  text: textOf(option?.text),
  people: [option?.users].flat().filter((user) => typeof user === "string"),
});

/** @type {Kind} */
export const poll = {
  accepts: (message) => !!message.poll,
  preview: (message) => t("Poll: {question}", { question: message.poll?.question }),
  sign: () => ({}),
  searchText: (message) => [message.poll?.question, ...(message.poll?.options ?? []).map(({ text }) => text)].join(" "),
  forward: () => undefined,
  isEditable: false,
  isWithheld: false,
  export: (message) => ({ poll: message.poll }),
  import(fields) {
    const { question, many, options } = Object(fields.poll);
    if (!Array.isArray(options) || !options.length) return undefined;
    return { text: "", poll: { question: textOf(question), many: many === true, options: options.map(optionOf) } };
  },
};
