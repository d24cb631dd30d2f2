// Kind `text`. Cards of locations and contacts are texts of a fixed form.

import { locationOf } from "../card-text.js";
import { partsOf, withoutMarks } from "../message-text.js";
import { missingFileOf, missingFileText } from "../missing-files.js";
import { location } from "./location.js";

/** @import { Message } from "../../../client/rookery.js" */
/** @import { Kind } from "./table.js" */

/** Longest preview, in characters. */
export const PREVIEW_MAX = 200;

/** Returns the text of an exported message. @param {Record<string, any>} fields */
export const exportedText = (fields) => (typeof fields.text === "string" ? fields.text : "");

/** Returns a text or caption as one line, without marks. @param {Message} message @param {string} body @param {(user: string) => string} nameOf */
export function previewLine({ spans, mentions }, body, nameOf) {
  const plain = spans ? body : withoutMarks(body, mentions);
  const parts = mentions.length ? partsOf(plain, mentions) : [{ text: plain }];
  const line = parts.map((part) => (part.user ? `@${nameOf(part.user)}` : part.text)).join("");
  return line.replace(/\s+/g, " ").slice(0, PREVIEW_MAX);
}

/** @type {Kind} */
export const text = {
  accepts: () => true,
  preview(message, nameOf) {
    if (!message.spans && locationOf(message)) return location.preview(message, nameOf);
    const missing = missingFileOf(message);
    if (missing) return (missing.caption?.replace(/\s+/g, " ") ?? missingFileText(missing)).slice(0, PREVIEW_MAX);
    return previewLine(message, message.body, nameOf);
  },
  sign: () => ({}),
  searchText: ({ body }) => body,
  forward: ({ body }) => body,
  isEditable: true,
  isWithheld: false,
  export: ({ body }) => ({ text: body }),
  import: (fields) => (exportedText(fields) ? { text: exportedText(fields) } : undefined),
};
