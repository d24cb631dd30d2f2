// The time after which the messages of a conversation disappear, also where an older version of the page has chosen it.

/** @import { Chat, Conv, Talk } from "../client/rookery.js" */
/** @import { Client } from "../client/chat.js" */
/** @import { Talk as Loaded } from "../client/talk.js" */

/** Begin of the keys under which such a page has stored its choices. */
const CHOICE = "disappearing ";

/**
 * The time in seconds, or 0. Such a page sends no setting, so a conversation without one follows its newest message.
 *
 * @param {Talk} talk
 * @returns {number}
 */
export function disappearing(talk) {
  const seconds = talk.timer.value;
  if (seconds !== undefined) return seconds;
  const newest = talk.messages.value.findLast(({ kind, mid }) => mid && (kind === "text" || kind === "media"));
  return (newest && !newest.erased && /** @type {Loaded} */ (talk).known.get(newest.mid)?.row.ttl_s) || 0;
}

/** Makes settings of the stored choices for all listed conversations. @param {Chat} chat */
export function shareChoices(chat) {
  chat.link.subscribe(({ state }) => {
    // The key of a choice names no account. A conversation outside the list may be that of another one.
    if (state === "live") for (const { conv } of chat.conversations.value) shareChoice(chat, conv);
  });
}

/** Conversations whose choice this page has sent. @type {Set<Conv>} */
const shared = new Set();

/** Makes a setting of a stored choice. It has the time of the choice, so that later changes win. @param {Chat} chat @param {Conv} conv */
export function shareChoice(chat, conv) {
  const stored = localStorage.getItem(CHOICE + conv);
  if (!stored || shared.has(conv)) return;
  shared.add(conv);
  const client = /** @type {Client} */ (chat);
  const { seconds, at } = JSON.parse(stored);
  client.talk(conv).sendTimer({ ttl_s: seconds, at, by: client.user, seq: 0 }).then(
    () => localStorage.removeItem(CHOICE + conv),
    // The next start of the page tries again.
    (/** @type {unknown} */ error) => console.warn("cannot share the time for disappearing messages:", error));
}
