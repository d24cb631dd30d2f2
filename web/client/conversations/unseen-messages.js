// Unseen messages of a conversation: those that concern the user, and have not been on the screen.

import { totalOf } from "../model/summary.js";

/** @import { Message } from "../rookery.js" */
/** @import { Talk } from "./talk.js" */

/** Stores that the user has seen messages. @param {Talk} talk @param {readonly Message[]} [messages] Default: all. */
export async function see({ chat, conv, summary }, messages) {
  if (!totalOf(summary, "unseen")) return;
  const mids = messages && (await chat.messages.unseenAmong(conv, messages));
  if (mids?.length !== 0) await chat.messages.ingest([{ type: "seen", conv, mids }]);
}

/** Returns the oldest unseen message. @param {Talk} talk @returns {Promise<Message | undefined>} */
export async function firstUnseen(talk) {
  await talk.chat.signedIn;
  const mid = await talk.chat.messages.firstUnseen(talk.conv);
  return mid ? talk.findStored(mid) : undefined;
}
