// Kind `poll`. The library joins it with its votes.

import { readUnnamed } from "../../../client/internal.js";
import { t } from "../../i18n/translation.js";
import { importOf, unnamedVotes } from "../imported-messages.js";
import { PREVIEW_MAX } from "./text.js";

/** @import { Kind } from "./table.js" */

/** @param {unknown} value */
const textOf = (value) => (typeof value === "string" ? value : "");

/** @param {any} option Of an export. */
const optionOf = (option) => ({
  text: textOf(option?.text),
  people: [option?.users].flat().filter((user) => typeof user === "string"),
});

/** Returns the votes of an imported poll whose voters the export has not named. @param {import("../../../client/rookery.js").Message} message */
export const unnamedVotesOf = (message) => importOf(message)?.unnamed;

/** @type {Kind} */
export const poll = {
  accepts: (message) => !!message.poll,
  preview: (message) => t("Poll: {question}", { question: message.poll?.question.slice(0, PREVIEW_MAX) }),
  sign: () => ({}),
  searchText: (message) => [message.poll?.question, ...(message.poll?.options ?? []).map(({ text }) => text)].join(" "),
  forward: () => undefined,
  isEditable: false,
  isWithheld: false,
  export: (message) => ({ poll: message.poll && { ...message.poll, unnamed: unnamedVotesOf(message) } }),
  import(fields) {
    const { question, many, options, closed } = Object(fields.poll);
    if (!Array.isArray(options) || !options.length) return undefined;
    const unnamed = unnamedVotes(readUnnamed(fields.poll.unnamed));
    const read = { question: textOf(question), many: many === true, options: options.map(optionOf) };
    return { text: "", poll: { ...read, ...(unnamed && { unnamed }), ...(closed && { closed: true }) } };
  },
};
