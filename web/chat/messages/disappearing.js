// The time after which the messages of a conversation disappear, also where an older version of the page has chosen it.

/** @import { Chat, Conv, Talk } from "../../client/rookery.js" */
/** @import { Client, Talk as Loaded } from "../../client/internal.js" */

/** Begin of the keys under which such a page has stored its choices. */
const CHOICE = "disappearing ";
/** Number of messages among which the newest text or file is searched. */
const RECENT = 50;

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
  return (newest && !newest.erased && /** @type {Loaded} */ (talk).view.timeline?.get(newest.mid)?.row.ttl_s) || 0;
}

/** Makes settings of the stored choices for all listed conversations. @param {Chat} chat */
export function shareChoices(chat) {
  chat.link.subscribe(({ state }) => {
    if (state !== "live") return;
    // The key of a choice names no account. A conversation outside the list may be that of another one.
    for (const { conv } of chat.conversations.value) {
      // After a failure, the next start of the page tries again.
      shareChoice(/** @type {Client} */ (chat), conv).catch((error) =>
        console.warn("cannot share the time for disappearing messages:", error),
      );
    }
  });
}

/** Conversations whose choice this page has sent. @type {Set<Conv>} */
const shared = new Set();

/**
 * Makes a setting of a stored choice that still holds. It has the time of the choice, so that later changes win.
 *
 * @param {Client} chat @param {Conv} conv
 */
async function shareChoice(chat, conv) {
  const stored = localStorage.getItem(CHOICE + conv);
  const { last } = chat.messages.summary(conv);
  if (!stored || !last || shared.has(conv)) return;
  shared.add(conv);
  const { seconds, at } = JSON.parse(stored);
  const talk = /** @type {Loaded} */ (chat.talk(conv));
  const rows = [...(await chat.messages.before(conv, RECENT)), last];
  const newest = rows.find(({ kind, ttl_s }) => ttl_s || kind === "text" || kind === "media");
  // A choice ends with the next message that has another time, but its key stays.
  if (!newest || newest.at <= at || (newest.ttl_s ?? 0) === seconds)
    await talk.sendTimer({ ttl_s: seconds, at, by: chat.user, seq: 0 });
  localStorage.removeItem(CHOICE + conv);
}
