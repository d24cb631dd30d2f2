// Concern: the rule for whether a message is meant for the user. Marks, notifications and the `@` button all use it.

import { clientFieldsOf } from "./content-parser.js";

/** @typedef {{ from?: string, client?: unknown }} Answered */
/** @typedef {Answered & { conv: string, kind?: string, reply_to?: string }} Header */

/**
 * Returns the id of the message whose author a message concerns. An id does not tell the author, so callers look it up.
 * Between two users, each reply would pass the mute.
 *
 * @param {Header} message
 */
export const answeredIdOf = ({ conv, reply_to: target }) => (conv[0] === "g" ? target : undefined);

/**
 * Whether a message mentions a user, or replies to that user's message in a group. Silent messages concern nobody.
 *
 * @param {Header} message As it was sent, without its edits. @param {string} user
 * @param {Answered} [answered] Message with the id from `answeredIdOf`, if it is known.
 */
export function concerns(message, user, answered) {
  if (message.from === user || message.kind?.[0] === ".") return false;
  if (clientFieldsOf(message).mentions?.includes(user)) return true;
  // The sender of an import has not written the messages of other authors in it.
  return !!answeredIdOf(message) && answered?.from === user && !clientFieldsOf(answered).import?.from;
}
