// Emoji choices: the user's skin tone and recent emoji. They are in the account's store, so a logout deletes them.

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */
/** `recent` has emoji without a tone, the last one first. @typedef {{ tone?: number, recent?: string[] }} Choices */

const KEY = "emoji";
/** Maximum number of recent emoji. */
const RECENT_MAX = 24;

/** @param {Chat} chat @returns {Choices | undefined} */
export const emojiChoices = (chat) => /** @type {Client} */ (chat).tables.self.get(KEY);

/** @param {Chat} chat @param {Choices} changes */
export function saveEmojiChoices(chat, changes) {
  const row = { ...emojiChoices(chat), ...changes };
  return /** @type {Client} */ (chat).data.commit([{ table: "self", key: KEY, row }]);
}

/** @param {Chat} chat @param {string} emoji */
export const addRecentEmoji = (chat, emoji) =>
  saveEmojiChoices(chat, { recent: [...new Set([emoji, ...(emojiChoices(chat)?.recent ?? [])])].slice(0, RECENT_MAX) });
