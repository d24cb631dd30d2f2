// Draft reply: the message that the draft of a conversation answers. That of a private reply belongs to a group.

/** @import { Message, Talk } from "../../client/rookery.js" */
/** @import { Talk as InnerTalk } from "../../client/internal.js" */

/** Stores the answered message, or without one that there is none. @param {Talk} given @param {Message} [message] */
export function setDraftReply(given, message) {
  const talk = /** @type {InnerTalk} */ (given);
  const isPrivate = message && message.conv !== talk.conv;
  talk.draftReplyTo = isPrivate ? undefined : message?.mid;
  talk.draftQuote = isPrivate && message.mid ? { conv: message.conv, mid: message.mid } : undefined;
}

/** Returns the id of the answered message. @param {Talk} given */
export function draftReplyId(given) {
  const talk = /** @type {InnerTalk} */ (given);
  return talk.draftReplyTo ?? talk.draftQuote?.mid;
}

/** Finds the answered message. @param {Talk} given */
export async function findDraftReply(given) {
  const talk = /** @type {InnerTalk} */ (given);
  const { draftReplyTo: mid, draftQuote: quote } = talk;
  // Without a connection, only a stored message can be quoted.
  if (mid) return talk.find(mid).catch(() => undefined);
  return quote && talk.chat.talk(quote.conv).findStored(quote.mid);
}
