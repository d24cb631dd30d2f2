// Gist: what two exports of one message have in common. Ids do not tell it: those of WhatsApp change with the name of an
// author, with the language of the phone, and with the presence of a file.

import { missingFileIn } from "../messages/missing-files.js";
import { isLikePlaceholder } from "./whatsapp/content.js";
import { pollIn } from "./whatsapp/polls.js";

/** @import { Message } from "../../client/rookery.js" */
/** @import { ArchivedMessage } from "./archive.js" */

/**
 * @typedef {object} Gist
 * @property {string} id
 * @property {number} at
 * @property {string} from Name of the author. Empty for the importing user.
 * @property {"text" | "file" | "placeholder" | "unreadable"} form
 * @property {string} [content] Text, question of a poll, or name of a file.
 * @property {boolean} [isEdited] Whether an export says that its author has changed the text.
 */
/** @typedef {Pick<Gist, "form" | "content">} Content */

/** A conversion can change the ending. @param {string} [name] */
const fileNamed = (name) => name && `file ${name.replace(/\.\w+$/, "")}`;

/** @param {string} question @returns {Content} */
const pollAbout = (question) => ({ form: "text", content: `poll ${question}` });

/** Earlier releases have stored WhatsApp's polls and placeholders as they were written. @param {string} text @returns {Content} */
function contentOf(text) {
  const [missing, poll] = [missingFileIn(text), pollIn(text)];
  if (missing) return { form: "placeholder", content: fileNamed(missing.name) };
  if (poll) return pollAbout(poll.question);
  return { form: isLikePlaceholder(text) ? "placeholder" : "text", content: `text ${text}` };
}

/** @param {ArchivedMessage} message @param {string} from Name of its author. @returns {Gist} */
export function gistOfArchived({ id, at, text, file, about, poll, content, edited }, from) {
  if (file !== undefined) return { id, at, from, form: "file", content: fileNamed(about?.name) };
  return { id, at, from, isEdited: edited, ...(poll ? pollAbout(poll.question) : contentOf(content?.body ?? text)) };
}

/** @param {Message} message @param {import("../messages/imported-messages.js").Import} data @param {{ name?: string }} [file] @returns {Gist} */
export function gistOfImported({ kind, body, poll }, { id, at, from = "" }, file) {
  if (kind === "mls") return { id, at, from, form: "unreadable" };
  if (file) return { id, at, from, form: "file", content: fileNamed(file.name) };
  return { id, at, from, ...(poll ? pollAbout(poll.question) : contentOf(body)) };
}
