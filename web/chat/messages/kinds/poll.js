// Kind `poll`. The library joins it with its votes.

import { t } from "../../i18n/translation.js";
import { importOf } from "../imported-messages.js";

/** @import { Kind } from "./table.js" */

/** @param {unknown} value */
const textOf = (value) => (typeof value === "string" ? value : "");

/** @param {any} option Of an export. */
const optionOf = (option) => ({
  text: textOf(option?.text),
  people: [option?.users].flat().filter((user) => typeof user === "string"),
});

/** Other programs can have written any value. @param {unknown} value */
function readUnnamed(value) {
  const { voters, counts } = Object(value);
  const countOf = (/** @type {any} */ count) => (Number.isSafeInteger(count) && count > 0 ? Number(count) : 0);
  return countOf(voters) ? { voters: countOf(voters), counts: [counts].flat().map(countOf) } : undefined;
}

/** Returns the votes of an imported poll whose voters the export has not named. @param {import("../../../client/rookery.js").Message} message */
export const unnamedVotesOf = (message) => readUnnamed(importOf(message)?.unnamed);

/** @type {Kind} */
export const poll = {
  accepts: (message) => !!message.poll,
  preview: (message) => t("Poll: {question}", { question: message.poll?.question }),
  sign: () => ({}),
  searchText: (message) => [message.poll?.question, ...(message.poll?.options ?? []).map(({ text }) => text)].join(" "),
  forward: () => undefined,
  isEditable: false,
  isWithheld: false,
  export: (message) => ({ poll: message.poll && { ...message.poll, unnamed: unnamedVotesOf(message) } }),
  import(fields) {
    const { question, many, options } = Object(fields.poll);
    if (!Array.isArray(options) || !options.length) return undefined;
    const unnamed = readUnnamed(fields.poll.unnamed);
    const read = { question: textOf(question), many: many === true, options: options.map(optionOf) };
    return { text: "", poll: { ...read, ...(unnamed && { unnamed }) } };
  },
};
